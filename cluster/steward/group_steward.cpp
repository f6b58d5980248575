#include "cluster/steward/group_steward.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"
#include "cluster/raft/priorities.h"

namespace quorate::cluster {

GroupSteward::GroupSteward(GroupId group, const Clock& clock, const Log& log, Report report,
                           TableLease* lease, const Options& options)
    : id_(group),
      clock_(clock),
      log_(log),
      report_(std::move(report)),
      lease_(lease),
      options_(options) {}

GroupSteward::GroupSteward(GroupId group, const Clock& clock, const Log& log, Report report,
                           TableLease* lease)
    : GroupSteward(group, clock, log, std::move(report), lease, Options{}) {}

void GroupSteward::set_group(Group* group) {
    group_ = group;
    small_.store(false, std::memory_order_relaxed);
    learnt_.reset();
    term_ = Term();
    if (group_ != nullptr) group_->set_priority(priority_);
}

// At once: before a node has its incarnation nobody calls `tick`.
void GroupSteward::introduce(std::vector<ReplicaId> replicas) {
    introduced_ = std::move(replicas);
    learnt_.reset();
    if (group_ != nullptr) group_->set_known(introduced_);
}

void GroupSteward::take_fitness() {
    Fitness now = fitness(condition_);
    // Founders get their first leases at different times, which is no reason to move a leader.
    if (now == Fitness::Unfit && condition_.founding) now = Fitness::Doubtful;
    if (now == Fitness::Unfit) doubtful_until_ = clock_.now() + options_.doubtful;
    if (now == Fitness::Fit && clock_.now() < doubtful_until_) now = Fitness::Doubtful;
    fitness_ = now;
    const bool slow = now == Fitness::Unfit && condition_.disk == DiskSpeed::Slow;
    const uint32_t priority = slow ? raft::kSlowDiskPriority : priority_of(now);
    if (std::exchange(priority_, priority) != priority) group_->set_priority(priority);
}

// A replica that is still being filled, or has no leader to follow, says nothing of the group's
// size.
void GroupSteward::measure(const MetaState& meta) {
    const MetaGroup* group = meta.group(id_);
    const bool tells = group != nullptr && group->configured.votes(group_->self()) &&
                       group_->leader() != ReplicaId() && group_->applied() != LogIndex();
    const uint64_t bytes = group_->stored_bytes() + group_->log_bytes();
    small_.store(tells && bytes <= options_.small_bytes_max, std::memory_order_relaxed);
}

// Once: Raft repeats the pre-vote. The others keep their timeouts, in case this node dies.
void GroupSteward::campaign_if_preferred(const MetaState& meta) {
    if (!shard_of_group(id_) || group_->term() != Term()) return;
    const MetaGroup* group = meta.group(id_);
    if (group == nullptr || group->voters.front() != group_->self()) return;
    if (!std::exchange(campaigned_, true)) group_->campaign();
}

// Who may speak to this replica, and which incarnations get no lease.
void GroupSteward::learn(const MetaState& meta) {
    if (const MetaGroup* group = meta.group(id_)) {
        std::vector<ReplicaId> replicas = introduced_;
        const auto add = [&replicas](ReplicaId replica) { replicas.push_back(replica); };
        group->target().for_each(add);
        group->configured.for_each(add);
        std::ranges::sort(replicas);
        const auto repeats = std::ranges::unique(replicas);
        replicas.erase(repeats.begin(), repeats.end());
        group_->set_known(std::move(replicas));
    }
    if (lease_ == nullptr) return;
    for (const auto& [id, node] : meta.nodes()) {
        if (node.first_up <= make_incarnation(id, 1)) continue;  // none was down yet
        lease_->down(Incarnation(node.first_up.value() - 1));
    }
}

void GroupSteward::tick(const MetaState& meta, LogIndex as_of) {
    if (group_ == nullptr) return;
    if (learnt_ != as_of) {
        learnt_ = as_of;
        learn(meta);
    }
    take_fitness();
    measure(meta);
    if (condition_.founding) campaign_if_preferred(meta);
    if (!group_->leading()) return;
    if (group_->term() != term_) {
        term_ = group_->term();
        catch_up_ = CatchUp();
        reported_.reset();
        transfer_due_ = {};
        transfer_wanted_since_.reset();
        led_since_ = clock_.now();
    }
    catch_up_.sample(group_->committed(), clock_.now());
    const GroupStep step = next_step(meta, view());
    if (!std::holds_alternative<TransferLeadership>(step) && transfer_wanted_since_ &&
        !broadcasts_()) {
        transfer_wanted_since_.reset();
    }
    std::visit([this](const auto& each) { carry_out(each); }, step);
}

bool GroupSteward::awaits_successor() const {
    if (group_ == nullptr || !group_->leading()) return false;
    return std::ranges::any_of(group_->followers(), [](const GroupFollower& follower) {
        return fitness_of(follower.priority) != Fitness::Leaving;
    });
}

// Nobody takes over from one who is no better off. Who leaves hands over to anybody that stays. A
// disk is a node's own: when that of a table's leader is slow all others are soon in doubt, since
// their leases are not renewed, and will be well when one of them leads.
bool GroupSteward::accepts(const GroupFollower& follower) const {
    if (condition_.suspects(node_of(follower.replica))) return false;
    Fitness wanted = condition_.disk != DiskSpeed::Normal ? Fitness::Doubtful : Fitness::Fit;
    if (fitness_ == Fitness::Leaving) wanted = Fitness::Unfit;
    return follower.priority >= priority_of(wanted);
}

LedGroupView GroupSteward::view() const {
    LedGroupView view;
    view.group = id_;
    view.self = group_->self();
    view.configuration = group_->configuration();
    view.configuration_index = group_->configuration_index();
    view.committed = view.configuration_index <= group_->committed();
    view.transferring = group_->transferring();
    view.unfit = fitness_ >= Fitness::Unfit || group_->disk() != storage::DiskState::Ample;
    // A founder waits only for its leases: without them its `meta` may not show its own start.
    view.fresh =
        condition_.founding ? fitness_ != Fitness::Fit : clock_.now() < led_since_ + options_.fresh;
    for (const GroupFollower& follower : group_->followers()) {
        if (!follower.recently_active || !catch_up_.caught_up(follower.match)) continue;
        // A move that counted on it could remove the last replica with a state.
        if (follower.priority == raft::kStatelessPriority) continue;
        view.caught_up.push_back(follower.replica);
        if (!accepts(follower)) view.unwilling.push_back(follower.replica);
    }
    if (lease_ != nullptr) view.leased = lease_->leased();
    return view;
}

void GroupSteward::carry_out(const NothingToDo& /*step*/) {
    if (lease_ != nullptr) lease_->stop({});
}

void GroupSteward::carry_out(const ChangeConfiguration& step) {
    const Result<EntryId> begun = group_->change(step.to);
    if (!begun) {
        log_.debug({"raft_membership_change_deferred", "cannot start Raft membership change"},
                   {{"group", id_.value()}, {"error", begun.error().message}});
        return;
    }
    log_.debug({"raft_membership_changing", "changing Raft group membership"},
               {{"group", id_.value()},
                {"term", group_->term().value()},
                {"index", begun->index.value()},
                {"voters", step.to.voters.size()},
                {"learners", step.to.learners.size()}});
}

bool GroupSteward::waits_for_broadcast() {
    if (!broadcasts_ || !broadcasts_() || fitness(condition_) >= Fitness::Unfit) return false;
    if (!transfer_wanted_since_) transfer_wanted_since_ = clock_.now();
    return clock_.now() < *transfer_wanted_since_ + options_.broadcast_wait;
}

void GroupSteward::carry_out(const TransferLeadership& step) {
    const std::chrono::nanoseconds now = clock_.now();
    if (now < transfer_due_ || waits_for_broadcast()) return;
    const bool urgent = fitness_ >= Fitness::Unfit || condition_.founding;
    transfer_due_ = now + (urgent ? options_.unfit_again : options_.transfer_again);
    // An unfit leader cannot pass messages on, so a drain would only delay its successor.
    const bool at_once = fitness_ == Fitness::Unfit;
    if (!(at_once ? group_->transfer(step.to) : group_->plan_transfer(step.to))) return;
    log_.debug({"leadership_transferring", "transferring leadership"},
               {{"group", id_.value()},
                {"term", group_->term().value()},
                {"to_node", node_of(step.to).value()},
                {"own_fitness", to_string(fitness_)}});
}

void GroupSteward::carry_out(const ReportConfigured& step) {
    const std::chrono::nanoseconds now = clock_.now();
    if (reported_ == step.index && now < report_due_) return;
    reported_ = step.index;
    report_due_ = now + options_.report_again;
    report_(Configured{id_, step.index, step.configuration});
}

void GroupSteward::carry_out(const StopLeases& step) {
    if (lease_ != nullptr) lease_->stop(step.nodes);
}

}  // namespace quorate::cluster
