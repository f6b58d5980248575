#include "broker/connector/bridge/checker.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <poll.h>

#include <fmt/format.h>

#include "broker/connector/bridge/core/handshake.h"
#include "broker/connector/bridge/core/mapping.h"
#include "broker/connector/bridge/dialer.h"
#include "broker/connector/bridge/transport/tcp_stream.h"
#include "proto/mqtt/encoder.h"

namespace quorate::broker::connector::bridge {
namespace {

bool is_shared(const Rule& rule) {
    return rule.filter.starts_with("$share/");
}

// Fails if even the shortest message of a rule would become a dead letter.
Status check_out_rules(const Options& options, const RemoteLimits& limits) {
    for (const Rule& rule : options.out) {
        std::string topic = there(rule);
        if (topic.ends_with("/#")) topic.resize(topic.size() - 2);
        std::erase(topic, '+');
        mqtt::PublishFields fields;
        fields.topic = topic;
        const uint32_t size = mqtt::publish_size(options.version, fields).total;
        if (const char* cause = violation(limits, fields, size)) {
            return Error{ErrorCode::LimitExceeded,
                         fmt::format("no message of {} can be sent: {}", rule.filter, cause)};
        }
    }
    return {};
}

// A clean session under test_client_id, which ends at once.
class Visit {
  public:
    Visit(const BridgeSettings& settings, Stream& stream, const Interrupt& interrupt)
        : settings_(settings), options_(settings.options), stream_(stream), interrupt_(interrupt) {
        options_.client_id = settings.test_client_id;
        options_.clean_start = true;
        options_.remote_state_topic.clear();
    }

    [[nodiscard]] Status run(const Login& login) {
        if (const Status in = log_in(login); !in) return in.error();
        std::vector<Rule> rules = remote_subscriptions(options_);
        std::erase_if(rules, is_shared);  // it would take messages from the group
        Status result;
        for (std::span<const Rule> rest = rules; result && !rest.empty();) {
            const std::size_t count =
                std::min<std::size_t>(rest.size(), options_.limits.filters_per_subscribe);
            result = subscribe(rest.first(count));
            rest = rest.subspan(count);
            if (!rest.empty()) (void)interrupt_.wait(-1, 0, options_.limits.subscribe_interval);
        }
        mqtt::append_disconnect(output_, options_.version, {});
        stream_.write(output_).ignore_because("the result is known");
        return result;
    }

  private:
    [[nodiscard]] Status log_in(const Login& login) {
        append_bridge_connect(output_, options_, login, options_.needs_bridge_flag);
        const Result<mqtt::Frame> frame = answer("CONNECT");
        if (!frame) return frame.error();
        mqtt::Connack connack;
        if (frame->type != mqtt::PacketType::Connack ||
            !mqtt::decode_connack(options_.version, *frame, remote_decode_limits(), connack).ok())
            return Error{ErrorCode::Io, "the answer to CONNECT is no CONNACK of this MQTT version"};
        if (mqtt::is_failure(connack.reason)) {
            return Error{ErrorCode::NotAuthorized,
                         "the remote broker refused the connection: " +
                             describe_reason(connack.reason, connack.properties)};
        }
        const RemoteLimits& assumed = options_.limits;
        const RemoteLimits limits = limits_after(connack, assumed);
        const auto none = mqtt::QoS::AtMostOnce;
        if (!settings_.options.remote_state_topic.empty() &&
            (limits.retain != assumed.retain ||
             (limits.max_qos == none && assumed.max_qos != none)))
            return Error{ErrorCode::LimitExceeded,
                         "the remote broker would refuse the will of state.remote, which is "
                         "retained at QoS 1; set retain or max_qos in limits"};
        return check_out_rules(options_, limits);
    }

    [[nodiscard]] Status subscribe(std::span<const Rule> rules) {
        mqtt::Subscribe request;
        request.packet_id = PacketId(1);
        for (const Rule& rule : rules) {
            mqtt::SubscriptionRequest& each = request.requests.emplace_back();
            each.filter = rule.filter;
            each.qos = rule.qos;
            if (options_.version == mqtt::ProtocolVersion::V5)
                each.retain_handling = mqtt::RetainHandling::DoNotSend;
        }
        mqtt::append_subscribe(output_, options_.version, request);
        const Result<mqtt::Frame> frame = answer("SUBSCRIBE");
        if (!frame) return frame.error();
        mqtt::Suback suback;
        if (frame->type != mqtt::PacketType::Suback ||
            !mqtt::decode_suback(options_.version, *frame, remote_decode_limits(), suback).ok() ||
            suback.reasons.size() != rules.size()) {
            return Error{ErrorCode::Io, fmt::format("the remote broker answered SUBSCRIBE with {}",
                                                    to_string(frame->type))};
        }
        for (std::size_t i = 0; i < rules.size(); ++i) {
            if (!mqtt::is_failure(suback.reasons[i])) continue;
            return Error{ErrorCode::NotAuthorized,
                         fmt::format("the remote broker refused the subscription to {}: {}",
                                     rules[i].filter, mqtt::describe(suback.reasons[i]))};
        }
        return {};
    }

    // The next packet that is no PUBLISH. It lasts until the next call.
    [[nodiscard]] Result<mqtt::Frame> answer(std::string_view request) {
        const Deadline deadline(settings_.connect_timeout);
        for (;;) {
            const std::size_t skipped = std::min(skip_, input_.size());
            input_.erase(0, skipped);
            skip_ -= skipped;
            const mqtt::FrameScan scan = mqtt::scan_frame(as_bytes(input_), mqtt::kPacketSizeMax);
            const bool publish = scan.total_size != 0 && scan.type == mqtt::PacketType::Publish;
            if (scan.state == mqtt::FrameScan::State::Error ||
                (!publish && scan.total_size > Stream::kReadBytes))
                return Error{ErrorCode::Io, fmt::format("the answer to {} is no MQTT", request)};
            if (publish || scan.state == mqtt::FrameScan::State::Complete) {
                skip_ = scan.total_size;
                if (!publish) return mqtt::frame_of(as_bytes(input_), scan);
            } else if (interrupt_.requested() || deadline.left().count() <= 0) {
                return Error{ErrorCode::Unavailable,
                             fmt::format("the remote broker did not answer {} in time", request)};
            } else if (const Status moved = transfer(deadline); !moved) {
                return moved.error();
            }
        }
    }

    [[nodiscard]] Status transfer(const Deadline& deadline) {
        const Result<std::size_t> written = stream_.write(output_);
        if (!written) return written.error();
        output_.erase(0, *written);
        const short events = output_.empty() && !stream_.wants_write() ? POLLIN : POLLIN | POLLOUT;
        if (!stream_.has_buffered()) (void)interrupt_.wait(stream_.fd(), events, deadline.left());
        const Result<std::size_t> size = stream_.read(buffer_);
        if (!size) return size.error();
        input_.append(buffer_.data(), *size);
        return {};
    }

    const BridgeSettings& settings_;
    Options options_;
    Stream& stream_;
    const Interrupt& interrupt_;
    std::string output_;
    std::string input_;
    std::size_t skip_ = 0;
    std::vector<char> buffer_ = std::vector<char>(Stream::kReadBytes);
};

std::vector<std::string> unchecked_of(const BridgeSettings& settings) {
    const Options& options = settings.options;
    std::vector<std::string> out;
    if (settings.test_client_id.empty()) {
        out.emplace_back("the login");
        if (!options.in.empty()) out.emplace_back("the subscriptions");
    } else {
        out.emplace_back("rules for the bridge's own client ID");
        if (std::ranges::any_of(options.in, is_shared)) out.emplace_back("shared subscriptions");
    }
    if (!options.in.empty()) out.emplace_back("the permission to receive");
    if (!options.out.empty() || !options.remote_state_topic.empty())
        out.emplace_back("the permission to publish");
    if (!options.out.empty()) out.emplace_back("size limits that the remote does not state");
    return out;
}

}  // namespace

// Any CONNECT could displace the bridge, since a broker may take the user for the client ID.
Result<std::string> check_bridge(const BridgeSettings& settings, const std::string& target,
                                 const Secrets& secrets, const Interrupt& interrupt) {
    if (const Status fit = check_out_rules(settings.options, settings.options.limits); !fit)
        return fit.error();
    const bool logs_in = !settings.test_client_id.empty();
    for (const Endpoint& endpoint : settings.endpoints) {
        const Result<Login> login = read_login(settings, endpoint, secrets);
        if (!login) return login.error();
        const auto stream = dial(settings, endpoint, secrets, interrupt);
        if (!stream) return stream.error();
        if (!logs_in) continue;
        if (const Status visited = Visit(settings, **stream, interrupt).run(*login); !visited)
            return visited.error();
    }
    return with_unchecked(
        logs_in ? "logged in at " + target
                : fmt::format("reached {}; a login is tried only with test_client_id", target),
        unchecked_of(settings));
}

}  // namespace quorate::broker::connector::bridge
