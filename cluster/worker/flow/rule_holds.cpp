#include "cluster/worker/flow/rule_holds.h"

#include "cluster/worker/services/worker_services.h"
#include "proto/base/hash.h"
#include "proto/mqtt/publisher.h"

namespace quorate::cluster {
namespace {

constexpr uint64_t kHoldsUnansweredMax = 4096;

bool has_passed(std::chrono::milliseconds time, ClusterTime since, ClusterTime now) {
    return now.value() >= since.value() + static_cast<uint64_t>(time.count());
}

}  // namespace

void RuleHolds::send(const CrowdedQueue& queue, bool release) {
    const GroupId to = group_of(queue.rule_shard);
    if (services_.lanes().lane(to, LaneClass::Control).unanswered() >= kHoldsUnansweredMax) return;
    const uint64_t name = hash64(queue.group, queue.session.value() << 16U | shard_.value());
    services_.lanes().submit(to, LaneClass::Control, lane_token(LaneUser::Unwatched, 0),
                             std::nullopt, CommandBody(HoldRule{queue.publisher, name, release}));
}

void RuleHolds::applied(const Actions& actions, ClusterTime now) {
    for (const CrowdedQueue& queue : actions.crowded) {
        const auto [sent, is_new] = sent_at_.try_emplace(queue);
        if (!is_new && !has_passed(HoldRule::kRepeatAfter, sent->second, now)) continue;
        sent->second = now;
        send(queue, false);
    }
    for (const HoldRule& hold : actions.rule_holds) {
        if (hold.release) {
            held_at_.erase({hold.publisher, hold.queue});
        } else {
            held_at_[{hold.publisher, hold.queue}] = now;
        }
    }
}

void RuleHolds::tick(const ShardState& state, ClusterTime now) {
    for (auto at = sent_at_.begin(); at != sent_at_.end();) {
        const bool release = !state.is_crowded(at->first);
        if (release || has_passed(HoldRule::kRenewAfter, at->second, now)) {
            at->second = now;
            send(at->first, release);
        }
        at = release ? sent_at_.erase(at) : std::next(at);
    }
    std::erase_if(held_at_, [now](const auto& hold) {
        return has_passed(HoldRule::kLasts, hold.second, now);
    });
}

bool RuleHolds::refuses(const ShardState& state, const Command& command) const {
    const auto* forward = std::get_if<Forward>(&command.body);
    const auto rule = forward != nullptr ? state.session(forward->session) : std::nullopt;
    if (!rule) return false;
    const uint64_t publisher = mqtt::publisher_of(rule->client_id, rule->identity);
    const auto hold = held_at_.lower_bound({publisher, 0});
    // may_refuse() exempts a resent Forward that was applied before: its answer must not change.
    return hold != held_at_.end() && hold->first.first == publisher && state.may_refuse(command);
}

}  // namespace quorate::cluster
