#include "cluster/worker/leader/spread_leader.h"

#include <algorithm>

#include "cluster/group/group_ids.h"
#include "cluster/mutants.h"
#include "cluster/sessions/outbox.h"

namespace quorate::cluster {

void SpreadLeader::load(const ShardState::GroupView* view) {
    role_ = view != nullptr ? view->role : GroupRole::Whole;
    parts_ = view != nullptr ? view->parts : GroupParts();
    // With a hash strategy, parts are assigned even before the group is spread, so that a hash
    // chooses the same member before and after (G15).
    const bool may_spread_by_hash =
        services_.mode().policy.repeats && hash_of(dispatcher_.strategy(), {});
    if (role_ == GroupRole::Whole && !may_spread_by_hash) return;
    GroupParts wanted = dispatcher_.assign_parts(home(), services_.layout());
    if (parts_.empty()) parts_ = std::move(wanted);
}

// The home maps a hash to a part as owners do, so that QoS 2, which always passes through the home,
// reaches the same member.
std::optional<ShardId> SpreadLeader::part_for(const SharedMessage& message, bool for_part) const {
    if (role_ == GroupRole::Part || (role_ == GroupRole::Home && for_part)) return shard_;
    const auto hash = hash_of(dispatcher_.strategy(), message);
    if (!hash || parts_.empty()) return std::nullopt;
    return parts_.at(parts_.index_of(*hash)).shard;
}

bool SpreadLeader::has_backlog(const Status& status) const {
    return status.state.group_queue(group_).last > status.picked;
}

bool SpreadLeader::spreads(uint32_t rate, uint64_t period_ms, const Status& status) {
    // Only a cluster has policy.repeats.
    if (role_ != GroupRole::Whole || rate == 0 || !services_.mode().policy.repeats ||
        dispatcher_.strategy() == SharedStrategy::Sticky || dispatcher_.members() == 0 ||
        !trigger_.count(rate, period_ms, status.now_ms)) {
        return false;
    }
    // In an ordered group, new messages in the parts would overtake the backlog in the home.
    const bool ordered = hash_of(dispatcher_.strategy(), {}).has_value();
    if (ordered && has_backlog(status) && !mutated(RuleMutant::HashSpreadsWithBacklog))
        return false;
    trigger_ = {};
    return true;
}

PartLoad SpreadLeader::observe(const Status& status) {
    PartMonitor::Sample sample;
    if (role_ != GroupRole::Whole) {
        const SharedDispatcher::PartStatus members = dispatcher_.status_of(shard_);
        sample = {members.any, members.any_connected, members.any_takes && !has_backlog(status),
                  status.consumed};
    }
    monitor_.observe(sample, status.now_ms);
    return monitor_.load(status.now_ms);
}

bool SpreadLeader::outbox_returns(const ShardState& state) const {
    return state.outbox().size({OutboxTargetKind::Group, home(), Incarnation()}) >=
           PartBalancer::kRequestMax / 2;
}

uint32_t SpreadLeader::hear(const SharedPresence& presence, const Status& status) {
    const ShardId from = presence.member.shard;
    if (role_ == GroupRole::Home && status.state.has_part(group_, from)) {
        PartLoad load = presence.connected ? PartLoad::Lagging : PartLoad::Stalled;
        if (!presence.room) load = PartLoad::Ready;
        balancer_.hear(from, load, presence.room.value_or(0), status.now_ms);
    }
    if (role_ != GroupRole::Part || from != home() || returning_ || outbox_returns(status.state))
        return 0;
    monitor_.asked();
    const ShardState::GroupQueue queue = status.state.group_queue(group_);
    if (queue.messages == 0) return 0;
    returning_ = {queue.first, status.now_ms};
    // The outbox sends a whole window at once, which has to fit a link.
    constexpr uint64_t kReturnBytes = uint64_t{4} << 20U;
    const uint64_t fit = kReturnBytes / std::max<uint64_t>(1, queue.bytes / queue.messages);
    return std::min(presence.room.value_or(0),
                    static_cast<uint32_t>(std::clamp<uint64_t>(fit, 1, PartBalancer::kRequestMax)));
}

bool SpreadLeader::work(const Status& status) {
    if (role_ == GroupRole::Whole) return false;
    (void)observe(status);
    if (role_ == GroupRole::Part) return report(status);
    if (balancer_.active()) balance(status);
    return false;
}

bool SpreadLeader::report(const Status& status) {
    const ShardState::GroupQueue queue = status.state.group_queue(group_);
    if (returning_) {
        // While the queue's first message is unchanged, ReturnBacklog may not be applied yet. A
        // report would then count messages that are about to leave.
        const bool proposed = queue.first == returning_->first &&
                              status.now_ms < returning_->at_ms + PartMonitor::kRepeatMs;
        if (proposed || outbox_returns(status.state)) return true;
        returning_.reset();
    }
    const bool backlog = queue.last > status.picked;
    if (monitor_.take_report(backlog, status.now_ms)) {
        const PartLoad load = monitor_.load(status.now_ms);
        std::optional<uint32_t> messages;
        if (load != PartLoad::Ready) messages = backlog ? static_cast<uint32_t>(queue.messages) : 0;
        tell(home(), load <= PartLoad::Lagging, messages);
    }
    return queue.messages > 0 || monitor_.busy();
}

void SpreadLeader::balance(const Status& status) {
    const bool together = dispatcher_.ordered();
    const PartLoad busy = together ? PartLoad::Stalled : PartLoad::Lagging;
    dispatcher_.set_busy([&](ShardId part) { return balancer_.load(part, status.now_ms) >= busy; });
    const PartBalancer::Home home{has_backlog(status), dispatcher_.any_takes(),
                                  together ? 0 : dispatcher_.idle_room(), status.consumed};
    for (const PartBalancer::Request& request : balancer_.requests(home, status.now_ms))
        tell(request.part, true, request.messages);
}

void SpreadLeader::tell(ShardId to, bool connected, std::optional<uint32_t> messages) {
    services_.outbound()
        .leader(group_of(to))
        .presence.push_back(
            {to, group_, Destination::to_shard(shard_), connected, messages, Term()});
}

}  // namespace quorate::cluster
