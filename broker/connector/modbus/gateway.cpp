#include "broker/connector/modbus/gateway.h"

#include <algorithm>
#include <utility>

#include "broker/connector/modbus/mutants.h"

namespace quorate::broker::connector::modbus {
namespace {

constexpr Milliseconds kIdleWait = std::chrono::hours(1);
// While a command may expire or a refused publish may become due.
constexpr Milliseconds kTimerPeriod{100};

}  // namespace

Gateway::Gateway(const GatewayParts& parts, uint64_t seed)
    : parts_(parts),
      outlet_(parts.session, parts.reporter),
      poller_(parts.device, outlet_, parts.reporter),
      writer_(parts, outlet_),
      backoff_(parts.settings.retry, seed) {}

void Gateway::on_event(Now now, SessionEvent event) {
    if (auto* delivered = std::get_if<Delivered>(&event)) {
        writer_.on_command(std::move(delivered->message));
    } else if (const auto* published = std::get_if<Published>(&event)) {
        if (const auto refused = outlet_.on_published(now.steady, *published))
            poller_.on_refused(*refused);
    } else if (const auto* fenced = std::get_if<Fenced>(&event)) {
        if (fenced->token == last_fence_) fencing_ = false;
    }
}

Gateway::Step Gateway::next(Now now) {
    const bool timers = outlet_.resend(now.steady) || !writer_.idle();
    const Milliseconds wait = timers ? kTimerPeriod : kIdleWait;
    if (fencing_) return {Step::Kind::Wait, wait};
    if (std::optional<Request> write = writer_.release(now)) {
        writing_ = true;
        return {Step::Kind::Exchange, {}, std::move(*write)};
    }
    if (!outlet_.has_room()) return {Step::Kind::Wait, wait};
    const bool connected = link_ != Link::Closed;
    const Milliseconds due = connected ? poller_.due() : connect_at_;
    const bool is_due = now.steady >= due;
    if (!(is_due && commands_had_turn_) && writer_.claim(now, connected)) {
        commands_had_turn_ = true;
        if (!mutated(WriteMutant::NoFence)) fence();
        return {Step::Kind::Wait, Milliseconds(0)};
    }
    if (!is_due) return {Step::Kind::Wait, std::min(wait, due - now.steady)};
    commands_had_turn_ = false;
    if (!connected) return {Step::Kind::Connect};
    return {Step::Kind::Exchange, {}, poller_.next(now)};
}

void Gateway::on_connected(Now now, const Status& status) {
    if (!status.ok()) return fail(now, status.error().message);
    link_ = Link::Open;
    // A read goes first: it risks nothing on a device that accepts connections and is silent.
    commands_had_turn_ = true;
    fence();
}

void Gateway::on_reply(Now now, const Reply& reply) {
    const bool wrote = std::exchange(writing_, false);
    if (wrote) writer_.on_reply(now, reply);
    if (reply.kind == Reply::Kind::NotSent && link_ == Link::Answering) {
        link_ = Link::Closed;  // many devices close idle connections, which is no failure
        return;
    }
    if (!reply.answered()) return fail(now, reply.cause);
    link_ = Link::Answering;
    set_status(now, {});
    if (wrote) return;
    poller_.on_reply(now, reply);
    if (!poller_.in_cycle()) backoff_.reset();
}

void Gateway::fence() {
    fencing_ = true;
    parts_.session.fence(++last_fence_);
}

void Gateway::fail(Now now, std::string_view cause) {
    link_ = Link::Closed;
    connect_at_ = now.steady + backoff_.next();
    parts_.reporter.failed(cause);
    set_status(now, cause);
    poller_.on_device_lost(now, cause);
}

void Gateway::set_status(Now now, std::string_view cause) {
    const bool online = cause.empty();
    if (std::exchange(online_, online) == online) return;
    if (online) parts_.reporter.connected();
    outlet_.publish_status(parts_.device.status_topic(), status_payload(cause, now.wall));
}

}  // namespace quorate::broker::connector::modbus
