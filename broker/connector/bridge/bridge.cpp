#include "broker/connector/bridge/bridge.h"

#include <algorithm>
#include <utility>

#include <poll.h>

#include <fmt/format.h>

#include "broker/connector/bridge/dialer.h"
#include "broker/connector/bridge/runner.h"
#include "broker/connector/bridge/transport/tcp_stream.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector {
namespace bridge {
namespace {

// A clean session under another client ID, which ends at once.
Status try_login(const BridgeSettings& settings, const Login& login, Stream& stream,
                 const Interrupt& interrupt) {
    Options options = settings.options;
    options.client_id = settings.test_client_id;
    options.clean_start = true;
    options.remote_state_topic.clear();
    std::string output;
    append_bridge_connect(output, options, login, false);
    std::string input;
    std::vector<char> buffer(Stream::kReadBytes);
    const Deadline deadline(settings.connect_timeout);
    mqtt::FrameScan scan;
    while (scan.state == mqtt::FrameScan::State::NeedMore) {
        const Result<std::size_t> written = stream.write(output);
        if (!written) return written.error();
        output.erase(0, *written);
        const short events = output.empty() && !stream.wants_write() ? POLLIN : POLLIN | POLLOUT;
        if (!stream.has_buffered()) (void)interrupt.wait(stream.fd(), events, deadline.left());
        if (interrupt.requested() || deadline.left().count() <= 0)
            return Error{ErrorCode::Unavailable,
                         "the remote broker did not answer CONNECT in time"};
        const Result<std::size_t> size = stream.read(buffer);
        if (!size) return size.error();
        input.append(buffer.data(), *size);
        scan = mqtt::scan_frame(as_bytes(input), Stream::kReadBytes);
    }
    mqtt::Connack connack;
    if (scan.state == mqtt::FrameScan::State::Error || scan.type != mqtt::PacketType::Connack ||
        !mqtt::decode_connack(options.version, mqtt::frame_of(as_bytes(input), scan),
                              remote_decode_limits(), connack)
             .ok())
        return Error{ErrorCode::Io, "the answer to CONNECT is no CONNACK of this MQTT version"};
    if (mqtt::is_failure(connack.reason)) {
        return Error{ErrorCode::NotAuthorized,
                     "the remote broker refused the connection: " +
                         describe_reason(connack.reason, connack.properties)};
    }
    mqtt::append_disconnect(output, options.version, {});
    stream.write(output).ignore_because("the login has been shown");
    return {};
}

class BridgeDriver final : public Driver {
  public:
    explicit BridgeDriver(BridgeSettings settings) : settings_(std::move(settings)) {}

    SessionPlan plan() const override {
        const Options& options = settings_.options;
        const auto least = settings_.persist_qos0 ? mqtt::QoS::AtLeastOnce : mqtt::QoS::AtMostOnce;
        SessionPlan out;
        for (const Rule& rule : distinct_filters(options.out)) {
            out.subscriptions.push_back(
                {rule.filter, std::max(least, std::min(rule.qos, options.limits.max_qos)),
                 rule.retained ? mqtt::RetainHandling::SendIfNew
                               : mqtt::RetainHandling::DoNotSend});
        }
        // Messages keep leaving while the acknowledgements of earlier ones are committed.
        out.window = static_cast<uint16_t>(std::clamp(4 * options.limits.in_flight, 64U, 16'384U));
        if (!options.local_state_topic.empty()) {
            mqtt::Message& will = out.will.emplace();
            will.topic = options.local_state_topic;
            will.payload.push_back('0');
            will.qos = mqtt::QoS::AtLeastOnce;
            will.retain = true;
        }
        return out;
    }

    std::string target() const override {
        std::string out;
        for (const Endpoint& endpoint : settings_.endpoints)
            out.append(out.empty() ? "" : ", ").append(endpoint.text());
        return out;
    }

    std::vector<std::string> remote_filters() const override {
        std::vector<std::string> out;
        for (Rule& rule : remote_subscriptions(settings_.options))
            out.push_back(std::move(rule.filter));
        return out;
    }

    void run(const RunContext& context) const override {
        Options options = settings_.options;
        options.seed = system_seed();
        if (options.client_id.empty()) {
            options.client_id =
                fmt::format("quorate-{}-{}", context.session.info().cluster, context.settings.name);
        }
        if (context.partition == 0) {
            options.retired_filters = context.retired_filters;
        } else {
            options.client_id += fmt::format("-{}", context.partition);
            options.in.clear();
        }
        Runner(settings_, options, context).run();
    }

    // Any CONNECT could displace the bridge, since a broker may take the user for the client ID.
    Result<std::string> test(const Secrets& secrets, const Interrupt& interrupt) const override {
        for (const Endpoint& endpoint : settings_.endpoints) {
            const Result<Login> login = read_login(settings_, endpoint, secrets);
            if (!login) return login.error();
            const auto stream = dial(settings_, endpoint, secrets, interrupt);
            if (!stream) return stream.error();
            if (settings_.test_client_id.empty()) continue;
            if (const Status in = try_login(settings_, *login, **stream, interrupt); !in)
                return in.error();
        }
        if (!settings_.test_client_id.empty()) return "logged in at " + target();
        return fmt::format("reached {}; a login is tried only with test_client_id", target());
    }

  private:
    const BridgeSettings settings_;
};

}  // namespace
}  // namespace bridge

std::unique_ptr<Driver> read_bridge(Section& connector, const Settings& settings) {
    return std::make_unique<bridge::BridgeDriver>(
        bridge::read_bridge_settings(connector, settings));
}

}  // namespace quorate::broker::connector
