#include "broker/connector/bridge/core/protocol.h"

#include <algorithm>
#include <utility>

#include "broker/connector/bridge/core/mutants.h"
#include "broker/connector/bridge/core/publish_start.h"

namespace quorate::broker::connector::bridge {
namespace {

constexpr uint32_t kControlPacketMax = 128U << 10U;
constexpr std::size_t kUnwrittenMargin = std::size_t{1} << 20U;
// A connection that lasted this long resets the back-off, even without a message.
constexpr Time kStableAfter{10'000};

// Any code may be a remote's way to refuse one message, except those that are about the connection.
Blame blame_of(mqtt::ReasonCode reason) {
    using enum mqtt::ReasonCode;
    if (reason == PayloadFormatInvalid) return Blame::Message;
    const bool unrelated = reason == ServerShuttingDown || reason == KeepAliveTimeout ||
                           reason == SessionTakenOver || reason == UseAnotherServer ||
                           reason == ServerMoved || reason == MaximumConnectTime;
    return unrelated ? Blame::None : Blame::Unknown;
}

mqtt::Message state_message(const std::string& topic, char state) {
    mqtt::Message message;
    message.topic = topic;
    message.payload.push_back(state);
    message.qos = mqtt::QoS::AtLeastOnce;
    message.retain = true;
    return message;
}

}  // namespace

Protocol::Protocol(const Options& options, Session& session, Reporter& reporter)
    : parts_{options, session, reporter, Via(session.info().cluster, options.name)},
      outbound_(parts_),
      inbound_(parts_),
      subscriber_(parts_),
      retained_(parts_, outbound_, inbound_, subscriber_),
      crossings_(parts_, outbound_, inbound_),
      backoff_(options.retry, options.seed) {}

void Protocol::on_event(Time now, SessionEvent event) {
    if (auto* delivered = std::get_if<Delivered>(&event)) {
        crossings_.on_delivered(now, delivered->message.content);
        retained_.on_delivered(now, std::move(delivered->message));
    } else if (const auto* releasable = std::get_if<Releasable>(&event)) {
        outbound_.on_releasable(releasable->packet_id);
    } else if (const auto* published = std::get_if<Published>(&event)) {
        outbound_.on_published(now, *published);
        inbound_.on_published(now, *published);
        crossings_.on_published(*published);
    } else if (const auto* released = std::get_if<Released>(&event)) {
        inbound_.on_released(released->packet_id);
    } else if (std::get<Fenced>(event).token == fence_) {
        fence_ = 0;
    } else {
        retained_.on_fenced(std::get<Fenced>(event).token);
        crossings_.on_fenced(std::get<Fenced>(event).token);
    }
}

void Protocol::fence() {
    fence_ = ++fences_;
    parts_.session.fence(fence_);
}

// Some brokers refuse the flag by closing the connection, but so does one that is restarting.
// So where messages could come back, only a CONNACK counts as a refusal.
bool Protocol::sends_bridge_flag() const {
    const Options& options = parts_.options;
    if (options.needs_bridge_flag) return true;
    if (!options.bridge_flag || flag_refused_) return false;
    return silent_closes_ / 2 % 2 == 0 || may_echo(options);
}

void Protocol::on_open(Time now, const Login& login) {
    state_ = State::Connecting;
    connection_.opened_at = connection_.sent_at = connection_.received_at = now;
    if (login.renew_after != kNever) connection_.renew_at = now + login.renew_after;
    append_bridge_connect(parts_.output, parts_.options, login, sends_bridge_flag());
}

void Protocol::fail(std::string cause, Blame blame) {
    if (state_ == State::Closing) return;
    state_ = State::Closing;
    connection_.cause = std::move(cause);
    connection_.blame = blame;
}

void Protocol::on_closed(Time now, std::string_view cause) {
    if (state_ == State::Connecting) ++silent_closes_;
    const auto refusal = outbound_.last_refusal();
    fail(std::string(cause) + (refusal ? " after it answered " + mqtt::describe(*refusal) : ""),
         Blame::Unknown);
    (void)inbound_.work(now);  // QoS 0 that arrived with the end would not come again
    const Connection ended = std::exchange(connection_, {});
    state_ = State::Down;
    parts_.output.clear();
    parts_.pongs = parts_.pings;
    retained_.on_closed(ended.accepted);
    outbound_.on_closed(ended.blame);
    inbound_.on_closed();
    if (!ended.running) ++failed_attempts_;
    if (ended.running &&
        (outbound_.confirmed() != ended.confirmed_before || now - ended.opened_at > kStableAfter))
        backoff_.reset();
    dial_at_ = std::max(ended.cause ? now + backoff_.next() : now,
                        ended.opened_at + parts_.options.limits.connect_interval);
    if (ended.cause) {
        parts_.reporter.failed(*ended.cause);
        if (local_state_ != false) publish_local_state('0');
        local_state_ = false;
    }
    // The cause may be a successor's takeover, which this holder must not undo.
    if (ended.accepted && fence_ == 0) fence();
}

void Protocol::publish_local_state(char state) {
    if (parts_.options.local_state_topic.empty()) return;
    Outgoing outgoing;
    outgoing.message = state_message(parts_.options.local_state_topic, state);
    parts_.session.publish(std::move(outgoing));
}

std::string_view Protocol::output() const {
    return std::string_view(parts_.output).substr(connection_.written);
}

void Protocol::on_written(Time now, std::size_t size) {
    if (size == 0) return;
    connection_.sent_at = now;
    connection_.written += size;
    if (2 * connection_.written >= parts_.output.size())
        parts_.output.erase(0, std::exchange(connection_.written, 0));
}

bool Protocol::wants_input() const {
    if (state_ == State::Connecting) return true;
    // Answers pile up if the remote sends without reading.
    const std::size_t most =
        kUnwrittenMargin + std::size_t{2} * parts_.session.info().max_packet_size;
    return state_ == State::Up && inbound_.reads() && output().size() <= most;
}

bool Protocol::remote_is_busy() const {
    constexpr uint32_t kBusyFrom = 256;
    return state_ == State::Up && outbound_.unanswered() >= kBusyFrom;
}

void Protocol::on_input(Time now, std::string_view bytes) {
    connection_.received_at = now;
    connection_.ping_at = kNever;
    connection_.input += bytes;
    parse(now);
}

void Protocol::parse(Time now) {
    std::string_view rest = connection_.input;
    while (!rest.empty() && (state_ == State::Connecting || state_ == State::Up)) {
        if (connection_.skip != 0) {
            const std::size_t size = std::min(connection_.skip, rest.size());
            connection_.skip -= size;
            rest.remove_prefix(size);
            continue;
        }
        const mqtt::FrameScan scan = mqtt::scan_frame(as_bytes(rest), mqtt::kPacketSizeMax);
        if (scan.state == mqtt::FrameScan::State::Error)
            return fail(std::string("the remote broker sent an invalid packet: ") + scan.error.why,
                        Blame::Unknown);
        if (scan.total_size == 0) break;
        if ((state_ == State::Connecting) != (scan.type == mqtt::PacketType::Connack))
            return fail(std::string("the remote broker sent an unexpected ") +
                        to_string(scan.type));
        if (scan.type != mqtt::PacketType::Publish && scan.total_size > kControlPacketMax)
            return fail(std::string("the remote broker sent an oversized ") + to_string(scan.type));
        if (scan.type == mqtt::PacketType::Publish &&
            scan.total_size > parts_.session.info().max_packet_size) {
            if (skip_oversized(rest, scan)) continue;
            break;
        }
        if (scan.state != mqtt::FrameScan::State::Complete) break;
        on_packet(now, mqtt::frame_of(as_bytes(rest), scan));
        rest.remove_prefix(scan.total_size);
    }
    connection_.input.erase(0, connection_.input.size() - rest.size());
}

// False until its start has arrived.
bool Protocol::skip_oversized(std::string_view rest, const mqtt::FrameScan& scan) {
    const std::optional<mqtt::PublishView> start =
        read_publish_start(parts_.options.version, scan.flags, rest.substr(scan.header_size),
                           scan.total_size - scan.header_size);
    if (!start) return false;
    if (start->qos != mqtt::QoS::AtMostOnce && start->packet_id.value() == 0) {
        fail("the remote broker sent a PUBLISH without a packet identifier");
        return false;
    }
    inbound_.reject(*start, "it has " + std::to_string(scan.total_size) +
                                " bytes, which is more than mqtt.max_packet_size");
    connection_.skip = scan.total_size;
    return true;
}

void Protocol::on_packet(Time now, const mqtt::Frame& frame) {
    using enum mqtt::PacketType;
    mqtt::DecodeResult result = mqtt::protocol_error("a server does not send this type");
    if (frame.type == Publish) {
        result = on_publish(now, frame);
    } else if (frame.type >= Puback && frame.type <= Pubcomp) {
        result = on_ack(now, frame);
    } else if (frame.type == Connack) {
        result = on_connack(now, frame);
    } else if (frame.type == Suback || frame.type == Unsuback) {
        result = on_subscription_answer(now, frame);
    } else if (frame.type == Disconnect) {
        result = on_disconnect(frame);
    } else if (frame.type == Pingresp) {
        result = mqtt::decode_ping(frame);
        parts_.pongs = std::min(parts_.pongs + 1, parts_.pings);
    }
    if (result.ok()) return;
    fail(std::string("the remote broker sent an invalid ") + to_string(frame.type) + ": " +
             result.why,
         Blame::Unknown);
}

mqtt::DecodeResult Protocol::on_publish(Time now, const mqtt::Frame& frame) {
    mqtt::PublishView publish;
    const mqtt::DecodeResult result = mqtt::decode_publish(
        parts_.options.version, frame, remote_decode_limits(), scratch_, publish);
    if (result.ok()) {
        const mqtt::Message* taken = inbound_.on_publish(publish);
        if (inbound_.has_left() && publish.retain && publish.qos == mqtt::QoS::AtMostOnce)
            retained_.on_inbound_missed();
        retained_.on_inbound(now, taken);
        crossings_.on_inbound(now, taken);
        return result;
    }
    const mqtt::PublishView start = read_publish_start(parts_.options.version, frame.flags,
                                                       as_text(frame.body), frame.body.size())
                                        .value_or(mqtt::PublishView());
    if (start.qos != mqtt::QoS::AtMostOnce && start.packet_id.value() == 0) return result;
    inbound_.reject(start, result.why);
    return {};
}

mqtt::DecodeResult Protocol::on_connack(Time now, const mqtt::Frame& frame) {
    const Options& options = parts_.options;
    if (options.version == mqtt::ProtocolVersion::V5 && frame.body.size() == 2 &&
        frame.body[1] == std::byte{1}) {
        fail("the remote broker does not support MQTT 5; set version: 3.1.1");
        return {};
    }
    mqtt::Connack connack;
    const mqtt::DecodeResult result =
        mqtt::decode_connack(options.version, frame, remote_decode_limits(), connack);
    if (!result.ok()) return result;
    if (connack.reason == mqtt::ReasonCode::UnsupportedProtocolVersion && sends_bridge_flag()) {
        flag_refused_ = true;
        fail(options.needs_bridge_flag
                 ? "the remote broker refused the bridge flag, and would send the messages of out "
                   "back to in; separate their topics, or set allow_echo"
                 : "the remote broker refused the bridge flag; trying without it");
        return {};
    }
    if (mqtt::is_failure(connack.reason)) {
        fail("the remote broker refused the connection: " +
             describe_reason(connack.reason, connack.properties));
        return {};
    }
    const RemoteLimits limits = limits_after(connack, options.limits);
    const uint32_t keep_alive_s =
        connack.properties.number(mqtt::PropertyId::ServerKeepAlive).value_or(0);
    connection_.keep_alive =
        std::chrono::seconds(keep_alive_s != 0 ? keep_alive_s : options.keep_alive_s);
    connection_.opened_at = now;
    connection_.accepted = true;
    connection_.retain = limits.retain;
    connection_.confirmed_before = outbound_.confirmed();
    connection_.session_present = connack.session_present;
    connection_.session_absent = !connack.session_present && !options.clean_start;
    silent_closes_ = 0;
    outbound_.on_connected(limits, connack.session_present);
    inbound_.on_connected(connack.session_present);
    subscriber_.on_connected(connack.session_present);
    retained_.on_connected(now, connack.session_present, limits.retain);
    crossings_.on_connected(limits);
    report_lost_session();
    had_session_ = true;
    state_ = State::Fencing;
    if (!mutated(Mutant::NoFence)) fence();
    return {};
}

// Without a sign of an earlier session, Session Present 0 is that of the first connection.
void Protocol::report_lost_session() {
    const bool known = outbound_.inherited() || (had_session_ && state_ == State::Connecting);
    if (!known || !std::exchange(connection_.session_absent, false)) return;
    if (mutated(Mutant::LossUncounted)) return;
    parts_.reporter.count(Counter::SessionsLost, 1);
    parts_.reporter.warn("the remote broker has lost the session; messages that it held are lost");
}

mqtt::DecodeResult Protocol::on_ack(Time now, const mqtt::Frame& frame) {
    mqtt::Ack ack;
    const mqtt::DecodeResult result =
        mqtt::decode_ack(parts_.options.version, frame, remote_decode_limits(), ack);
    if (!result.ok()) return result;
    if (ack.type == mqtt::PacketType::Pubrel) {
        inbound_.on_pubrel(ack.packet_id.value());
    } else if (!crossings_.on_ack(ack) && !outbound_.on_ack(now, ack)) {
        return mqtt::protocol_error("the message has another QoS");
    }
    return {};
}

mqtt::DecodeResult Protocol::on_subscription_answer(Time now, const mqtt::Frame& frame) {
    const mqtt::ProtocolVersion version = parts_.options.version;
    const bool subscribes = frame.type == mqtt::PacketType::Suback;
    mqtt::Suback suback;
    mqtt::Unsuback unsuback;
    const mqtt::DecodeResult result =
        subscribes ? mqtt::decode_suback(version, frame, remote_decode_limits(), suback)
                   : mqtt::decode_unsuback(version, frame, remote_decode_limits(), unsuback);
    if (!result.ok()) return result;
    if (subscribes ? subscriber_.on_suback(now, suback) : subscriber_.on_unsuback(unsuback))
        return {};
    return mqtt::protocol_error("it does not match the request");
}

mqtt::DecodeResult Protocol::on_disconnect(const mqtt::Frame& frame) {
    mqtt::Disconnect disconnect;
    const mqtt::DecodeResult result =
        mqtt::decode_disconnect(parts_.options.version, frame, remote_decode_limits(), disconnect);
    if (!result.ok()) return result;
    fail("the remote broker disconnected: " +
             describe_reason(disconnect.reason, disconnect.properties),
         blame_of(disconnect.reason));
    return {};
}

Protocol::Step Protocol::next(Time now) {
    Time until = outbound_.resend_dead_letters(now);
    if (state_ == State::Down && fence_ == 0) {
        if (now < dial_at_) return {Step::Kind::Wait, std::min(until, dial_at_)};
        state_ = State::Dialing;
    }
    if (state_ == State::Fencing && fence_ == 0 && inbound_.ready()) {
        state_ = State::Up;
        connection_.received_at = now;
        parse(now);
    }
    if (state_ == State::Connecting || state_ == State::Fencing) {
        const Time deadline = connection_.opened_at + parts_.options.timeout;
        until = std::min(until, deadline);
        if (now >= deadline) {
            fail(state_ == State::Connecting ? "the remote broker did not answer CONNECT in time"
                                             : "the cluster did not confirm this node in time");
        }
    }
    if (state_ == State::Up) until = std::min(until, exchange(now));
    if (state_ == State::Up) until = std::min(until, watch(now));
    parts_.session.hold_live(outbound_.live_bytes());
    if (state_ == State::Dialing) return {Step::Kind::Dial, now};
    return {state_ == State::Closing ? Step::Kind::Close : Step::Kind::Wait, until};
}

Time Protocol::exchange(Time now) {
    report_lost_session();
    Time until = inbound_.work(now);
    const bool held = retained_.holds_subscriptions();
    if (!held && now >= subscriber_.due()) {
        subscriber_.send(now, outbound_.spare_id());
        connection_.request_at = now;
    }
    if (!held) until = std::min(until, subscriber_.due());
    // A request shares the packet IDs with the messages, so they wait for its answer.
    if (!held && !subscriber_.done()) return until;
    if ((!held || connection_.session_present) && !std::exchange(connection_.running, true))
        announce(now);
    const bool renewing = now >= connection_.renew_at || inbound_.wants_reconnect();
    if (retained_.caught_up() || crossings_.holds_outbound())
        until = std::min(until, crossings_.work(now));
    until = std::min(until, outbound_.send(now, !renewing && !crossings_.holds_outbound()));
    const bool was_behind = !retained_.caught_up();
    until = std::min(until, retained_.work(now));
    if (was_behind && retained_.caught_up()) until = now;
    if (renewing && outbound_.idle()) {
        mqtt::append_disconnect(parts_.output, parts_.options.version, {});
        state_ = State::Closing;
    }
    return renewing ? until : std::min(until, connection_.renew_at);
}

void Protocol::announce(Time now) {
    const Options& options = parts_.options;
    parts_.reporter.connected();
    if (local_state_ != true) publish_local_state('1');
    local_state_ = true;
    // No Local keeps the state from the bridge's own rules.
    const auto mapped = map_topic(options.out, options.local_state_topic);
    if (!options.local_state_topic.empty() && mapped && *mapped != options.remote_state_topic) {
        Message state;
        state.content = state_message(options.local_state_topic, '1');
        state.content.qos = mqtt::QoS::AtMostOnce;
        outbound_.on_delivered(now, std::move(state));
    }
    if (options.remote_state_topic.empty()) return;
    mqtt::PublishFields fields;
    fields.topic = parts_.options.remote_state_topic;
    fields.payload = "1";
    fields.retain = connection_.retain;
    mqtt::append_publish(parts_.output, parts_.options.version, fields);
}

Time Protocol::watch(Time now) {
    Connection& c = connection_;
    const Time timeout = parts_.options.timeout;
    if (!inbound_.reads()) {  // we are not reading, so the remote is not late
        c.received_at = c.oldest_since = c.request_at = now;
        c.ping_at = kNever;
    }
    if (now >= c.check_at) {
        const uint64_t oldest = outbound_.oldest_unanswered();
        const uint64_t before = std::exchange(c.oldest, oldest);
        if (before != oldest || oldest == 0) c.oldest_since = now;
        // A slow remote is still working on what was written before the request.
        if (before != oldest && before != 0) c.request_at = now;
        if (now - c.oldest_since >= timeout)
            fail("the remote broker did not acknowledge in time", Blame::Overdue);
        if (subscriber_.awaits_answer() && now - c.request_at >= timeout)
            fail("the remote broker did not answer a change of subscriptions in time");
        if (c.ping_at != kNever && now - c.ping_at >= timeout)
            fail("the remote broker did not answer PINGREQ in time", Blame::Overdue);
        c.check_at = now + timeout / 4;
    }
    if (c.ping_at != kNever) return c.check_at;
    // Also while we are sending: at QoS 0 nothing else shows that the link is dead.
    const Time ping_due = std::min(c.sent_at, c.received_at) + c.keep_alive;
    if (now < ping_due) return std::min(c.check_at, ping_due);
    parts_.send_ping();
    c.sent_at = c.ping_at = now;
    return c.check_at;
}

// Without DISCONNECT the remote publishes the will, which is the state 0.
void Protocol::stop() {
    if (state_ == State::Up && parts_.options.remote_state_topic.empty())
        mqtt::append_disconnect(parts_.output, parts_.options.version, {});
    state_ = State::Closing;
}

}  // namespace quorate::broker::connector::bridge
