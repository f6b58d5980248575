#include "broker/connector/modbus/gateway.h"

#include <algorithm>
#include <utility>

namespace quorate::broker::connector::modbus {

Gateway::Gateway(const GatewayParts& parts, uint64_t seed)
    : parts_(parts),
      schedule_(parts.device, parts.settings.retry, seed),
      unit_writer_(parts.device, schedule_),
      attachment_({parts.settings, parts.session, parts.reporter}, parts.device.table(),
                  unit_writer_),
      poller_(parts.device, schedule_, attachment_.readings(), parts.reporter),
      backoff_(parts.settings.retry, seed) {}

void Gateway::on_event(Now now, SessionEvent event) {
    attachment_.on_event(now, std::move(event));
}

Gateway::Step Gateway::next(Now now) {
    const Milliseconds wait = attachment_.tick(now);
    if (attachment_.fence().pending()) return {Step::Kind::Wait, wait};
    if (const std::optional<Writer::Write> write = attachment_.writer().release(now)) {
        Request request = unit_writer_.start(*write);
        writing_ = request.unit;
        return {Step::Kind::Exchange, {}, std::move(request), write->start_by};
    }
    if (!attachment_.has_room()) return {Step::Kind::Wait, wait};
    const bool connected = link_ != Link::Closed;
    const Milliseconds due = connected ? schedule_.due() : connect_at_;
    const bool is_due = now.steady >= due;
    if (!(is_due && commands_had_turn_) && attachment_.writer().claim(now, connected)) {
        commands_had_turn_ = true;
        return {Step::Kind::Wait, Milliseconds(0)};
    }
    if (!is_due) return {Step::Kind::Wait, std::min(wait, due - now.steady)};
    commands_had_turn_ = false;
    if (!connected) return {Step::Kind::Connect};
    Request read = poller_.next(now);
    doubtful_ = read.doubtful;
    return {Step::Kind::Exchange, {}, std::move(read)};
}

void Gateway::on_connected(Now now, const Status& status) {
    if (!status.ok()) return fail(now, status.error().message);
    link_ = Link::Open;
    // A read goes first: it risks nothing on a device that ignores its first requests. But one that
    // closes after each answer would never get a write.
    const bool read_first = unsent_writes_ < 2;
    commands_had_turn_ = read_first;
    if (read_first) {
        for (const std::size_t unit : attachment_.writer().devices())
            schedule_.verify(now.steady, static_cast<uint8_t>(unit));
    }
    attachment_.fence().request();
}

void Gateway::on_reply(Now now, const Reply& reply) {
    if (const std::optional<uint8_t> unit = std::exchange(writing_, std::nullopt)) {
        unit_writer_.on_reply(now, reply, attachment_.writer());
        unsent_writes_ = reply.kind == Reply::Kind::NotSent ? std::min(unsent_writes_ + 1, 2) : 0;
        // Further commands wait, rather than have an unknown outcome too.
        if (reply.missed()) schedule_.verify(now.steady, *unit);
    } else {
        on_read(now, reply);
    }
    if (reply.kind == Reply::Kind::Postponed) return;
    if (reply.disconnected()) return on_disconnected(now, reply);
    link_ = Link::Used;
    report(now, reply);
}

// A read that the poller is not told of is repeated at once. A doubtful one would be postponed
// instead, and could then fail in the same way for ever.
void Gateway::on_read(Now now, const Reply& reply) {
    if (reply.kind == Reply::Kind::NotSent) return;
    if (reply.kind == Reply::Kind::Lost && !doubtful_) {
        if (reply.closed && link_ == Link::Used) return;
        if (!reply.closed && link_ == Link::Open && std::exchange(excuses_first_, false)) return;
    }
    if (reply.closed && link_ == Link::Open && fruitless_ + 1 >= kFruitlessConnectionsMax) {
        (void)schedule_.on_reply(now.steady, reply);  // fail() publishes the readings
        return;
    }
    poller_.on_reply(now, reply);
}

void Gateway::on_disconnected(Now now, const Reply& reply) {
    if (std::exchange(link_, Link::Closed) == Link::Used) return;
    fruitless_ = std::min(fruitless_ + 1, kFruitlessConnectionsMax);
    if (fruitless_ == kFruitlessConnectionsMax) return fail(now, reply.cause);
    connect_at_ = now.steady + backoff_.next();
    // The others show whether one unit is the cause.
    for (const uint8_t unit : parts_.device.units())
        schedule_.verify(now.steady, unit);
}

// The status is that of the address, and the state that of the units behind it.
void Gateway::report(Now now, const Reply& reply) {
    if (reply.answered()) {
        fruitless_ = 0;
        excuses_first_ = true;
        backoff_.reset();
        set_status(now, {});
    }
    if (!reply.missed()) {
        if (!std::exchange(running_, true)) parts_.reporter.connected();
    } else if (schedule_.all_down()) {
        running_ = false;
        parts_.reporter.failed(reply.cause);
        if (!reply.answered()) set_status(now, reply.cause);
    }
}

void Gateway::fail(Now now, std::string_view cause) {
    link_ = Link::Closed;
    connect_at_ = now.steady + backoff_.next();
    running_ = false;
    parts_.reporter.failed(cause);
    set_status(now, cause);
    poller_.on_device_lost(now, cause);
}

void Gateway::set_status(Now now, std::string_view cause) {
    attachment_.set_status(now, attachment_.table().status_topic(), cause);
}

}  // namespace quorate::broker::connector::modbus
