#include "broker/frontend/publish_pacer.h"

#include <algorithm>

#include "broker/frontend/loop_context.h"
#include "broker/mqtt/subscriber_flow.h"

namespace quorate::broker {

LoopTime PaceAccount::charge(LoopTime now, LoopTime hold) {
    if (now < exempt_until_) return LoopTime(0);
    if (hold > kShortHold) {
        if (now >= period_ends_) {
            period_ends_ = now + kPeriod;
            long_holds_ = LoopTime(0);
        }
        // Only the time by which this hold outlasts the earlier long holds is charged.
        const LoopTime added = std::max(LoopTime(0), now + hold - std::max(now, long_until_));
        if (long_holds_ + added > kLongHoldsMax) {
            hold = kShortHold;
        } else {
            long_holds_ += added;
            long_until_ = std::max(long_until_, now + hold);
        }
    }
    ++held_answers_;
    held_until_ = std::max(held_until_, now + hold);
    return hold;
}

bool PublishPacer::start_hold(Client& client, uint32_t ticket, LoopTime asked) {
    const SubscriberFlow* own = client.channel().flow();
    if (own != nullptr && own->pacer.above_threshold()) return false;
    const LoopTime now = loop_.now;
    const LoopTime delay = client.pace_account().charge(now, asked);
    if (delay == LoopTime(0)) return false;
    held_.push({now + delay, client.slot(), client.key().generation, ticket, false});
    loop_.metrics.add<Metric::PublishPaced>();
    loop_.metrics.add<Metric::PaceDelay>(
        static_cast<uint64_t>(std::chrono::nanoseconds(delay).count()));
    return true;
}

void PublishPacer::backlogged(Client& client, LoopTime valid) {
    const LoopTime now = loop_.now;
    PaceAccount& account = client.pace_account();
    account.exempt_until(now + valid);
    if (account.held_until() <= now) return;
    account.end_holds(now);
    // The answers are left to release(), because the channel may be in the middle of an event.
    held_.push({now, client.slot(), client.key().generation, 0, true});
}

void PublishPacer::release() {
    while (!held_.empty() && held_.top().due <= loop_.now) {
        const Held due = held_.top();
        held_.pop();
        Client* client = loop_.find(due);
        if (client == nullptr) continue;
        due.all ? client->channel().release_answers()
                : client->channel().release_answer(due.ticket);
        loop_.after_event(*client);
    }
    if (held_.empty()) held_ = {};
}

}  // namespace quorate::broker
