// `publish`, `subscribe` and `bench`: clients of MQTT 5 whose sessions end with them.
#include <algorithm>
#include <cstdio>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/broker_stream.h"
#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"
#include "broker/ctl/programs.h"
#include "proto/base/base64.h"
#include "proto/base/text_file.h"
#include "proto/mqtt/decoder.h"
#include "proto/mqtt/encoder.h"
#include "proto/mqtt/envelope.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/topic.h"

namespace quorate::ctl {
namespace {

using mqtt::PacketType;
using mqtt::ReasonCode;
using Clock = std::chrono::steady_clock;

constexpr auto kVersion = mqtt::ProtocolVersion::V5;
constexpr PacketId kPacketId{1};
constexpr uint16_t kKeepAlive_s = 60;
constexpr std::chrono::seconds kPingEvery{1};  // suits any Server Keep Alive
constexpr std::size_t kTextBytesMax = 65'535;

// `why` is the broker's Reason String.
Status judged(ReasonCode reason, std::string_view why = {}) {
    if (!mqtt::is_failure(reason)) return {};
    const std::string text =
        why.empty() ? mqtt::describe(reason) : fmt::format("{}: {}", mqtt::describe(reason), why);
    switch (reason) {
        case ReasonCode::NotAuthorized:
        case ReasonCode::BadUserNameOrPassword:
        case ReasonCode::Banned:
            return Error{ErrorCode::NotAuthorized, text};
        case ReasonCode::ServerUnavailable:
        case ReasonCode::ServerBusy:
        case ReasonCode::ServerShuttingDown:
        case ReasonCode::UseAnotherServer:
        case ReasonCode::ServerMoved:
            return Error{ErrorCode::Unavailable, text};
        default:
            return Error{ErrorCode::Io, text};
    }
}

std::string whole_seconds(std::chrono::milliseconds time) {
    return std::to_string(std::chrono::ceil<std::chrono::seconds>(time).count());
}

std::string command_properties(const MqttRequest& as) {
    std::string properties;
    const auto add = [&properties](std::string_view name, std::string_view value) {
        if (!value.empty()) mqtt::PropertyWriter(properties).user(name, value);
    };
    add(mqtt::kTargetProperty, as.target);
    add(mqtt::kReceiptProperty, as.receipt_topic);
    add(mqtt::kDeviceCommandIdProperty, as.command_id);
    if (as.wait) add(mqtt::kWaitProperty, whole_seconds(*as.wait));
    return properties;
}

Error no_mqtt(const char* why) {
    return {
        ErrorCode::Corrupt,
        fmt::format(
            "the reply is not valid MQTT 5 ({}); check that --broker names an MQTT listener", why)};
}

// One of a stream: a line, or a document of YAML. Programs get the payload in base64.
std::string shown_message(const mqtt::Message& message, const Output& form) {
    const Json json{{"topic", message.topic},
                    {"qos", static_cast<unsigned>(message.qos)},
                    {"retain", message.retain},
                    {"payload", encode_base64(message.payload, Base64::Padded)}};
    Rows out{{}, {}, {message.topic}};
    out.rows.push_back({message.topic, message.payload});
    return streamed_json(json, std::move(out), form);
}

// Empty: the acknowledgement names no delayed message.
std::string shown_delayed_id(const mqtt::Ack& ack, const Output& form) {
    for (const mqtt::Property& each : ack.properties) {
        if (each.id != mqtt::PropertyId::UserProperty || each.text != mqtt::kDelayedIdProperty)
            continue;
        const std::string id(each.value);
        Rows out{{}, {}, {id}};
        out.rows.push_back({id});
        return streamed_json(Json{{"delayed_id", id}}, std::move(out), form);
    }
    return {};
}

// It goes through a listener, not through the administration service, so it tries what clients meet
// and has no rights but those of its user (G9). Bounded: one packet at a time.
class Client {
  public:
    Client(const Request& request, std::string payload)
        : request_(request), payload_(std::move(payload)) {
        limits_.sender = mqtt::Sender::Server;
        limits_.topics = {UINT32_MAX, UINT32_MAX};
        limits_.properties = {UINT32_MAX, UINT32_MAX};
        limits_.check_payload_format = false;
    }

    Status run() {
        const auto deadline = Clock::now() + request_.timeout +
                              request_.mqtt.wait.value_or(std::chrono::milliseconds());
        Status status = greet();
        if (status.ok()) status = stream_.open(request_.mqtt, deadline);
        while (status.ok() && !done_ && Clock::now() < deadline)
            status = turn(deadline);
        if (!status.ok()) return status;
        mqtt::append_disconnect(out_, kVersion, {});
        stream_.write(out_, deadline).ignore_because("the session ends either way");
        if (done_ || (subscribed_ && request_.mqtt.count == 0)) return {};
        return Error{ErrorCode::Unavailable, subscribed_
                                                 ? "timed out before --count messages arrived"
                                                 : "timed out waiting for the broker"};
    }

    // Of a check: from its PUBLISH until that was both acknowledged and delivered.
    [[nodiscard]] Clock::duration round_trip() const { return round_trip_; }

  private:
    Status greet() {
        const MqttRequest& as = request_.mqtt;
        mqtt::Connect connect;
        connect.version = kVersion;
        connect.keep_alive_s = kKeepAlive_s;
        connect.client_id = as.client_id;
        if (!as.user.empty()) connect.user_name = as.user;
        std::string password;
        if (!as.password_file.empty()) {
            Result<std::string> line = read_secret_line(as.password_file, kTextBytesMax);
            if (!line) return Error{ErrorCode::InvalidArgument, line.error().message};
            password = std::move(*line);
            if (password.empty()) remark(as.password_file + ":1: warning: the password is empty");
            connect.password = password;
        }
        const bool fits = std::max(as.user.size(), as.client_id.size()) <= kTextBytesMax;
        if (fits && mqtt::append_connect(out_, connect)) return {};
        return Error{ErrorCode::InvalidArgument, "--client or --user is longer than 65,535 bytes"};
    }

    Status turn(Clock::time_point deadline) {
        if (Clock::now() >= ping_at_) {
            if (++pings_ > kKeepAlive_s)
                return Error{ErrorCode::Unavailable, "the broker stopped answering pings"};
            if (connected_) mqtt::append_pingreq(out_);
            ping_at_ = Clock::now() + kPingEvery;
        }
        // Who has closed the connection may have said why.
        const Status written = stream_.write(std::exchange(out_, {}), deadline);
        const std::size_t before = in_.size();
        const Status read = stream_.read(in_, std::min(deadline, ping_at_));
        if (in_.size() > before) pings_ = 0;
        while (!done_) {
            const mqtt::FrameScan scan = mqtt::scan_frame(as_bytes(in_), mqtt::kPacketSizeMax);
            if (scan.state == mqtt::FrameScan::State::NeedMore) break;
            if (scan.state == mqtt::FrameScan::State::Error) return no_mqtt(scan.error.why);
            if (Status status = on(mqtt::frame_of(as_bytes(in_), scan)); !status.ok())
                return status;
            in_.erase(0, scan.total_size);
        }
        return written.ok() ? read : written;
    }

    Status on(const mqtt::Frame& frame) {
        switch (frame.type) {
            case PacketType::Connack:
                return decoded(frame, mqtt::decode_connack);
            case PacketType::Suback:
                return decoded(frame, mqtt::decode_suback);
            case PacketType::Puback:
            case PacketType::Pubrec:
            case PacketType::Pubrel:
            case PacketType::Pubcomp:
                return decoded(frame, mqtt::decode_ack);
            case PacketType::Disconnect:
                return decoded(frame, mqtt::decode_disconnect);
            case PacketType::Publish:
                return on_publish(frame);
            case PacketType::Pingresp:
                // All that a publish of QoS 0 can know: the broker has read beyond it.
                done_ = request_.command == "publish" && request_.mqtt.qos == 0;
                return {};
            default:
                return no_mqtt(to_string(frame.type));
        }
    }
    template <typename Packet>
    Status decoded(const mqtt::Frame& frame,
                   mqtt::DecodeResult (*decode)(mqtt::ProtocolVersion, const mqtt::Frame&,
                                                const mqtt::DecodeLimits&, Packet&)) {
        Packet packet;
        const mqtt::DecodeResult result = decode(kVersion, frame, limits_, packet);
        return result.ok() ? on(packet) : no_mqtt(result.why);
    }

    Status on(const mqtt::Connack& connack) {
        if (mqtt::is_failure(connack.reason)) return judged(connack.reason);
        if (std::exchange(connected_, true)) return no_mqtt("a second CONNACK");
        const auto qos = static_cast<mqtt::QoS>(request_.mqtt.qos);
        if (request_.command != "publish") {
            mqtt::Subscribe subscribe;
            subscribe.packet_id = kPacketId;
            subscribe.requests.push_back({request_.name, 0, qos});
            mqtt::append_subscribe(out_, kVersion, subscribe);
            return {};
        }
        return send_publish();
    }
    Status send_publish() {
        const auto qos = static_cast<mqtt::QoS>(request_.mqtt.qos);
        sent_ = Clock::now();
        mqtt::PublishFields fields;
        const MqttRequest& as = request_.mqtt;
        std::string topic = request_.name;
        if (!as.target.empty()) topic.insert(0, mqtt::kDeviceCommandPrefix);
        if (as.delay)
            topic.insert(0, fmt::format("{}{}/", mqtt::kDelayedPrefix, whole_seconds(*as.delay)));
        const std::string properties = command_properties(as);
        fields.topic = topic;
        fields.forward = properties;
        fields.payload = payload_;
        fields.qos = qos;
        fields.retain = request_.mqtt.retain;
        if (qos != mqtt::QoS::AtMostOnce) fields.packet_id = kPacketId;
        if (!mqtt::append_publish(out_, kVersion, fields)) {
            return Error{ErrorCode::InvalidArgument, "the payload is too large for MQTT"};
        }
        if (qos == mqtt::QoS::AtMostOnce) mqtt::append_pingreq(out_);
        return {};
    }
    Status on(const mqtt::Suback& suback) {
        if (suback.reasons.size() != 1)
            return no_mqtt("the SUBACK does not have exactly one reason code");
        subscribed_ = true;
        const Status granted = judged(suback.reasons.front());
        return granted.ok() && checks() ? send_publish() : granted;
    }
    Status on(const mqtt::Ack& ack) {
        if (ack.type == PacketType::Pubrec) answer(PacketType::Pubrel, ack.packet_id);
        if (ack.type == PacketType::Pubrel) answer(PacketType::Pubcomp, ack.packet_id);
        if (ack.type == PacketType::Puback || ack.type == PacketType::Pubcomp) acknowledged_ = true;
        note_progress();
        const bool commands = !request_.mqtt.target.empty();
        // Such a broker has taken the prefix for an ordinary topic.
        if (ack.reason == ReasonCode::NoMatchingSubscribers && !commands && request_.mqtt.delay) {
            return Error{ErrorCode::Io,
                         "the broker does not delay messages; set mqtt.delayed_publish"};
        }
        if (const std::string id = shown_delayed_id(ack, request_.output);
            !id.empty() && !print(id))
            return Error{ErrorCode::Io, "cannot write to standard output"};
        const auto why = ack.properties.text(mqtt::PropertyId::ReasonString);
        if (commands && why && why->starts_with("no session"))
            return Error{ErrorCode::NotFound, std::string(*why)};
        if (commands && why && ack.reason == ReasonCode::ImplementationSpecificError)
            return Error{ErrorCode::Unavailable, std::string(*why)};
        return judged(ack.reason, why.value_or(""));
    }
    static Status on(const mqtt::Disconnect& disconnect) { return judged(disconnect.reason); }
    Status on_publish(const mqtt::Frame& frame) {
        std::string scratch;
        mqtt::PublishView publish;
        const auto result = mqtt::decode_publish(kVersion, frame, limits_, scratch, publish);
        if (!result.ok()) return no_mqtt(result.why);
        const mqtt::Message message(mqtt::message_of(publish, publish.topic, 0));
        if (!checks() &&
            !print(request_.raw ? message.payload : shown_message(message, request_.output)))
            return Error{ErrorCode::Io, "cannot write to standard output"};
        if (publish.qos == mqtt::QoS::AtLeastOnce) answer(PacketType::Puback, publish.packet_id);
        if (publish.qos == mqtt::QoS::ExactlyOnce) answer(PacketType::Pubrec, publish.packet_id);
        if (!checks() || message.payload == payload_) ++received_;
        note_progress();
        return {};
    }
    [[nodiscard]] bool checks() const { return request_.command == "check latency"; }
    void note_progress() {
        if (checks()) {
            done_ = received_ > 0 && (acknowledged_ || request_.mqtt.qos == 0);
            round_trip_ = Clock::now() - sent_;
        } else {
            done_ = acknowledged_ || (received_ > 0 && received_ == request_.mqtt.count);
        }
    }
    void answer(PacketType type, PacketId id) {
        mqtt::append_ack(out_, kVersion, {type, id, ReasonCode::Success, {}});
    }

    const Request& request_;
    const std::string payload_;
    mqtt::DecodeLimits limits_;
    BrokerStream stream_;
    std::string in_;
    std::string out_;
    Clock::time_point ping_at_;
    Clock::time_point sent_;
    Clock::duration round_trip_{0};
    bool acknowledged_ = false;
    uint32_t pings_ = 0;  // that were due since anything came
    uint64_t received_ = 0;
    bool connected_ = false;
    bool subscribed_ = false;
    bool done_ = false;
};

Answer<ExitCode> act_as_client(AdminClient& /*client*/, const Request& request) {
    const MqttRequest& as = request.mqtt;
    if (as.target.empty() && (as.wait || !as.receipt_topic.empty() || !as.command_id.empty()))
        return Refusal{ExitCode::Usage, "--wait, --receipt-topic and --command-id need --target"};
    if (!as.target.empty() && (as.delay || as.retain || as.qos == 0))
        return Refusal{ExitCode::Usage,
                       "--target cannot be combined with --delay, --retain or --qos 0"};
    if (std::max({as.target.size(), as.receipt_topic.size(), as.command_id.size()}) > kTextBytesMax)
        return Refusal{ExitCode::Usage,
                       "--target, --receipt-topic or --command-id is longer than 65,535 bytes"};
    Answer<std::string> payload = request.mqtt.payload;
    if (!request.file.empty() || request.mqtt.payload == "-")
        payload = read_input(request.file, mqtt::kPacketSizeMax);
    if (const auto* refusal = std::get_if<Refusal>(&payload)) return *refusal;
    const Status status = Client(request, std::get<std::string>(std::move(payload))).run();
    if (status.ok()) return ExitCode::Ok;
    return refusal_of(status.error(), request.mqtt.broker + ": ");
}

Answer<ExitCode> bench(AdminClient& /*client*/, const Request& request) {
    constexpr std::string_view kScheme = "tcp://";
    const std::string& url = request.mqtt.broker;
    if (!url.starts_with(kScheme))
        return Refusal{ExitCode::Usage, "--broker: expected tcp://HOST:PORT"};
    // The load generator has no exit code for that.
    const Status there =
        BrokerStream().open(request.mqtt, std::chrono::steady_clock::now() + request.timeout);
    if (!there.ok()) return refusal_of(there.error(), url + ": ");
    const bool connects = request.command == "bench conn";
    const char* messages = request.command == "bench pub" ? "fanin" : "fanout";
    std::vector<std::string> arguments{connects ? "conns" : messages,
                                       "--host=" + url.substr(kScheme.size()),
                                       "--qos=" + std::to_string(request.mqtt.qos)};
    if (request.clients.limit != 0)
        arguments.push_back("--clients=" + std::to_string(request.clients.limit));
    if (request.seconds != 0)
        arguments.push_back((connects ? "--hold=" : "--seconds=") +
                            std::to_string(request.seconds));
    if (request.output == OutputForm::Json) arguments.emplace_back("--json");
    for (const std::string& each : request.words)
        arguments.push_back("--" + each);
    return program_outcome(run_beside("quorate-bench", std::move(arguments)));
}

const char* check_filter(const std::string& text) {
    return mqtt::parse_filter(text) ? nullptr : "a topic filter";
}

Flag qos_flag(MqttRequest& to) {
    return {"--qos", &to.qos, "NUMBER",       "QoS level (default: 1)",
            nullptr, nullptr, {"0", "1", "2"}};
}

}  // namespace

CheckResult check_latency(Request request, Bounds bounds) {
    if (request.name.empty()) request.name = "quoratectl/latency";
    request.mqtt.count = 1;
    // Others may check by the same topic.
    Client client(request, std::to_string(Clock::now().time_since_epoch().count()));
    if (const Status status = client.run(); !status.ok()) {
        const bool silent = status.error().code == ErrorCode::Unavailable;
        return {silent ? CheckStatus::Critical : CheckStatus::Unknown,
                request.mqtt.broker + ": " + status.error().message, std::nullopt};
    }
    const double seconds = std::chrono::duration<double>(client.round_trip()).count();
    return {judged(seconds, bounds),
            fmt::format("a message came back after {:.1f} ms", seconds * 1000), seconds};
}

std::vector<Flag> with_mqtt_flags(MqttRequest& to, std::vector<Flag> own) {
    own.insert(
        own.end(),
        {qos_flag(to),
         {"--broker", &to.broker, "URL",
          "MQTT listener, tcp://HOST:PORT or tls://HOST:PORT (default: tcp://127.0.0.1:1883)"},
         {"--broker-ca", &to.tls_ca, "FILE",
          "CA certificate of the listener (PEM; default: the system's CAs)"},
         {"--client-cert", &to.tls_cert, "FILE", "MQTT client certificate (PEM)"},
         {"--client-key", &to.tls_key, "FILE", "Private key of that certificate (PEM)"},
         {"--client", &to.client_id, "ID",
          "Client ID; an existing session with it is deleted (default: assigned)"},
         {"--user", &to.user, "NAME", "MQTT user name"},
         {"--password-file", &to.password_file, "FILE",
          "File with the MQTT password on its first line"}});
    return own;
}

void add_publish_commands(CommandTable& table) {
    Request& to = table.to;
    table.add(
        "publish", act_as_client, "Publish a message, as an MQTT 5 client.",
        "plant/8/state idle --retain\nplant/8/firmware -f image.bin --qos 2\n"
        "pumps/stop now --target pump-7 --wait 10s\nplant/8/light off --delay 5m",
        with_mqtt_flags(
            to.mqtt,
            {table.topic,
             {"PAYLOAD", &to.mqtt.payload, "DATA", "The payload, or - for standard input"},
             {"-f,--file", &to.file, "FILE",
              "Read the payload from a file, or - for standard input", check_not_empty, "PAYLOAD"},
             {"--retain", &to.mqtt.retain, "", "Retain the message"},
             {"--delay", &to.mqtt.delay, "DURATION", "Have the broker publish it this much later"},
             {"--target", &to.mqtt.target, "ID", "Send it to the session of this client ID alone",
              check_not_empty},
             {"--wait", &to.mqtt.wait, "DURATION",
              "Wait this long for the target's acknowledgement; 5m at most"},
             {"--receipt-topic", &to.mqtt.receipt_topic, "TOPIC",
              "Publish there what has become of the command", check_topic_name},
             {"--command-id", &to.mqtt.command_id, "TEXT", "Names the command in its receipt"}}));
    table.add_lasting(
        "subscribe", act_as_client, "Print messages, as an MQTT 5 client. Runs until --timeout.",
        "'plant/#'\nplant/8/state --count 1 --raw --timeout 30s",
        with_mqtt_flags(to.mqtt, {{"FILTER", &to.name, "", "Topic filter", check_filter},
                                  {"--count", &to.mqtt.count, "NUMBER",
                                   "Stop after this many messages; exits with 5 if fewer arrive"},
                                  table.raw}));
    const std::vector<Flag> load{
        {"--broker", &to.mqtt.broker, "URL",
         "MQTT listener, tcp://HOST:PORT (default: tcp://127.0.0.1:1883)"},
        {"--clients", &to.clients.limit, "NUMBER",
         "Number of publishers, subscribers or connections"},
        qos_flag(to.mqtt),
        {"--for", &to.seconds, "DURATION", "Length of the run"},
        {"--with", &to.words, "NAME=VALUE", "Another option of quorate-bench, such as rate=1000"}};
    table.add_group("bench", "Generate load. Runs the `quorate-bench` next to this program.");
    table.add("bench pub", bench, "Run many publishers and one subscriber.",
              "--clients 100 --for 30s", load);
    table.add("bench sub", bench, "Run one publisher and many subscribers.",
              "--clients 100 --with rate=1000", load);
    table.add("bench conn", bench, "Open many connections.", "--clients 10000 --for 1m", load);
}

}  // namespace quorate::ctl
