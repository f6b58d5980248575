#include "broker/ctl/operate/messages.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <fstream>
#include <utility>

#include <fmt/format.h>

#include "broker/ctl/operate/broker_stream.h"
#include "broker/ctl/output.h"
#include "proto/mqtt/decoder.h"
#include "proto/mqtt/encoder.h"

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

Status judged(ReasonCode reason) {
    if (!mqtt::is_failure(reason)) return {};
    const std::string text = fmt::format("{} (0x{:02X})", to_string(reason), mqtt::number(reason));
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

Error no_mqtt(const char* why) {
    return {ErrorCode::Corrupt, fmt::format("its answer is not MQTT 5: {}", why)};
}

// Somewhat more than a packet takes, at most.
std::string standard_input() {
    std::string out;
    std::array<char, 16 << 10> piece{};
    for (std::size_t size = 1; size > 0 && out.size() <= mqtt::kPacketSizeMax;) {
        size = std::fread(piece.data(), 1, piece.size(), stdin);
        out.append(piece.data(), size);
    }
    return out;
}

class Client {
  public:
    explicit Client(const Request& request)
        : request_(request),
          payload_(request.mqtt.payload == "-" ? standard_input() : request.mqtt.payload) {
        limits_.sender = mqtt::Sender::Server;
        limits_.topics = {UINT32_MAX, UINT32_MAX};
        limits_.properties = {UINT32_MAX, UINT32_MAX};
        limits_.check_payload_format = false;
    }

    Status run() {
        const auto deadline = Clock::now() + request_.timeout;
        Status status = greet();
        if (status.ok()) status = stream_.open(request_.mqtt, deadline);
        while (status.ok() && !done_ && Clock::now() < deadline)
            status = turn(deadline);
        if (!status.ok()) return status;
        mqtt::append_disconnect(out_, kVersion, {});
        stream_.write(out_, deadline).ignore_because("the session ends either way");
        if (done_ || (subscribed_ && request_.mqtt.count == 0)) return {};
        return Error{ErrorCode::Unavailable,
                     subscribed_ ? "too few messages in time" : "no answer in time"};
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
        std::string password(kTextBytesMax + 1, '\0');
        if (!as.password_file.empty()) {
            if (!std::ifstream(as.password_file).getline(password.data(), kTextBytesMax + 1)) {
                return Error{ErrorCode::InvalidArgument, "no password is in " + as.password_file};
            }
            password.resize(std::min(password.find('\0'), password.find('\r')));
            connect.password = password;
        }
        const bool fits = std::max(as.user.size(), as.client_id.size()) <= kTextBytesMax;
        if (fits && mqtt::append_connect(out_, connect)) return {};
        return Error{ErrorCode::InvalidArgument, "the names are too long for MQTT"};
    }

    Status turn(Clock::time_point deadline) {
        if (Clock::now() >= ping_at_) {
            if (++pings_ > kKeepAlive_s)
                return Error{ErrorCode::Unavailable, "it has fallen silent"};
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
                done_ = request_.verb == Verb::Publish && request_.mqtt.qos == 0;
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
        if (request_.verb != Verb::Publish) {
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
        fields.topic = request_.name;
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
        if (suback.reasons.size() != 1) return no_mqtt("a SUBACK for other filters");
        subscribed_ = true;
        const Status granted = judged(suback.reasons.front());
        return granted.ok() && checks() ? send_publish() : granted;
    }
    Status on(const mqtt::Ack& ack) {
        if (ack.type == PacketType::Pubrec) answer(PacketType::Pubrel, ack.packet_id);
        if (ack.type == PacketType::Pubrel) answer(PacketType::Pubcomp, ack.packet_id);
        if (ack.type == PacketType::Puback || ack.type == PacketType::Pubcomp) acknowledged_ = true;
        note_progress();
        return judged(ack.reason);
    }
    static Status on(const mqtt::Disconnect& disconnect) { return judged(disconnect.reason); }
    Status on_publish(const mqtt::Frame& frame) {
        std::string scratch;
        mqtt::PublishView publish;
        const auto result = mqtt::decode_publish(kVersion, frame, limits_, scratch, publish);
        if (!result.ok()) return no_mqtt(result.why);
        const mqtt::Message message(mqtt::message_of(publish, publish.topic, 0));
        const std::string text = checks()       ? ""
                                 : request_.raw ? message.payload
                                                : shown(message, request_.output);
        if (std::fwrite(text.data(), 1, text.size(), stdout) != text.size() ||
            std::fflush(stdout) != 0) {
            return Error{ErrorCode::Io, "nobody reads its messages"};
        }
        if (publish.qos == mqtt::QoS::AtLeastOnce) answer(PacketType::Puback, publish.packet_id);
        if (publish.qos == mqtt::QoS::ExactlyOnce) answer(PacketType::Pubrec, publish.packet_id);
        if (!checks() || message.payload == payload_) ++received_;
        note_progress();
        return {};
    }
    [[nodiscard]] bool checks() const { return request_.verb == Verb::CheckLatency; }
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

}  // namespace

CheckResult check_latency(Request request) {
    if (request.name.empty()) request.name = "quoratectl/latency";
    // Others may check by the same topic.
    request.mqtt.payload = std::to_string(Clock::now().time_since_epoch().count());
    request.mqtt.count = 1;
    Client client(request);
    if (const Status status = client.run(); !status.ok()) {
        const bool silent = status.error().code == ErrorCode::Unavailable;
        return {silent ? CheckStatus::Critical : CheckStatus::Unknown,
                request.mqtt.broker + ": " + status.error().message, std::nullopt};
    }
    const double seconds = std::chrono::duration<double>(client.round_trip()).count();
    return {judged(seconds, bounds_of(request)),
            fmt::format("a message came back after {:.1f} ms", seconds * 1000), seconds};
}

Answer<ExitCode> act_as_client(const Request& request) {
    const Status status = Client(request).run();
    if (status.ok()) return ExitCode::Ok;
    const Error& error = status.error();
    Refusal out{ExitCode::Failure, request.mqtt.broker + ": " + error.message};
    if (error.code == ErrorCode::InvalidArgument) out.code = ExitCode::Usage;
    if (error.code == ErrorCode::NotAuthorized) out.code = ExitCode::Denied;
    if (error.code == ErrorCode::Unavailable) out.code = ExitCode::Unavailable;
    return out;
}

}  // namespace quorate::ctl
