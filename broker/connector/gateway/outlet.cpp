#include "broker/connector/gateway/outlet.h"

#include <utility>

namespace quorate::broker::connector::gateway {
namespace {

// Each repeat reaches the other subscribers again, so later ones are rare.
constexpr uint32_t kQuickRefusals = 10;
constexpr Milliseconds kSlowResendDelay{30'000};

Outgoing outgoing_of(std::string topic, std::string payload, bool retain) {
    Outgoing out;
    out.message.topic = std::move(topic);
    out.message.payload = std::move(payload);
    out.message.qos = mqtt::QoS::AtLeastOnce;
    out.message.retain = retain;
    return out;
}

}  // namespace

bool Outlet::has_room() const {
    return readings_.size() + kept_.size() - set_aside_ < unanswered_max_ &&
           !session_.backlog_full();
}

void Outlet::publish_reading(std::size_t point, std::string topic, std::string payload,
                             bool retain) {
    Outgoing outgoing = outgoing_of(std::move(topic), std::move(payload), retain);
    outgoing.token = ++last_token_;
    readings_[outgoing.token] = point;
    session_.publish(std::move(outgoing));
}

void Outlet::publish_status(std::string topic, std::string payload) {
    uint64_t& token = status_tokens_[topic];
    // An unanswered status stays, so that it counts against the room.
    if (const auto old = kept_.find(token); old != kept_.end() && old->second.resend_at)
        kept_.erase(old);
    send_and_keep(outgoing_of(std::move(topic), std::move(payload), true));
    token = last_token_;
}

void Outlet::publish_result(std::string topic, std::string payload) {
    send_and_keep(outgoing_of(std::move(topic), std::move(payload), false));
}

uint64_t Outlet::publish_dead_letter(Outgoing letter) {
    send_and_keep(std::move(letter));
    set_aside(kept_[last_token_]);  // it may wait for an operator
    return last_token_;
}

void Outlet::send_and_keep(Outgoing outgoing) {
    outgoing.token = ++last_token_;
    kept_[last_token_].outgoing = outgoing;
    session_.publish(std::move(outgoing));
}

void Outlet::set_aside(Kept& kept) {
    if (!std::exchange(kept.set_aside, true)) ++set_aside_;
}

void Outlet::report_refusal(mqtt::ReasonCode reason, bool dropped) {
    reporter_.warn(std::string("the broker refused a publish: ") + mqtt::to_string(reason));
    if (dropped) reporter_.count(Counter::Dropped, 1);
}

std::optional<Outlet::RefusedReading> Outlet::on_published(Milliseconds now,
                                                           const Published& answer) {
    const bool refused = mqtt::is_failure(answer.reason);
    if (const auto reading = readings_.extract(answer.token)) {
        if (refused) {
            report_refusal(answer.reason, true);
            return RefusedReading{reading.mapped(), is_permanent(answer.reason)};
        }
        reporter_.count(Counter::Received, 1);
        return std::nullopt;
    }
    const auto found = kept_.find(answer.token);
    if (found == kept_.end()) return std::nullopt;
    Kept& kept = found->second;
    if (refused) {
        const bool is_status = kept.outgoing.message.retain;
        const bool wanted =
            !is_status || answer.token == status_tokens_[kept.outgoing.message.topic];
        const bool slow = !is_status && ++kept.refusals >= kQuickRefusals;
        if (slow) set_aside(kept);
        if (wanted && !is_permanent(answer.reason))
            kept.resend_at = now + (slow ? kSlowResendDelay : kResendDelay);
        report_refusal(answer.reason, !kept.resend_at);
    } else if (kept.outgoing.dead_letter) {
        reporter_.count(Counter::DeadLettered, 1);
    }
    if (kept.resend_at) return std::nullopt;
    if (kept.set_aside) --set_aside_;
    kept_.erase(found);
    return std::nullopt;
}

bool Outlet::resend(Milliseconds now) {
    bool more = false;
    for (auto& [token, kept] : kept_) {
        if (!kept.resend_at) continue;
        if (now < *kept.resend_at) {
            more = true;
            continue;
        }
        kept.resend_at.reset();
        session_.publish(kept.outgoing);
    }
    return more;
}

}  // namespace quorate::broker::connector::gateway
