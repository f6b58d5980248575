#include "cluster/worker/leader/wildcards_runner.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "cluster/group/group_ids.h"

namespace quorate::cluster {
namespace {

// Routes that one NodeDown removes before others get their turn.
constexpr uint32_t kStepLimit = 256;

}  // namespace

WildcardsRunnerBase::WildcardsRunnerBase(WorkerServices& services, const Log& log)
    : GroupRunnerBase(kWildcardsGroup, services, log), state_(kStepLimit) {}

Status WildcardsRunnerBase::load(storage::StateStore& store, LogIndex, ClusterTime) {
    actions_.clear();
    return state_.load(store);
}

void WildcardsRunnerBase::unloaded() {
    hide_all();
    set_group(nullptr);
}

void WildcardsRunnerBase::applied(LogIndex index) {
    std::vector<GroupAnswer> answers;
    if (leading()) {
        for (Answer& answer : actions_.answers)
            answers.push_back({group_id(), std::move(answer)});
        if (actions_.work_left) owe_node_downs();
    }
    publish(index, std::move(answers));
    actions_.clear();
}

Status WildcardsRunnerBase::apply(const CommandEntry& entry, storage::StateBatch& batch) {
    CommandReader reader = entry.commands;
    while (const auto command = reader.next()) {
        if (Status status = state_.apply(*command, batch, actions_); !status.ok()) return status;
    }
    state_.end_entry(batch);
    if (!reader.finished())
        return Error{ErrorCode::Corrupt, "a Raft log entry contains corrupt commands"};
    return {};
}

std::vector<DirectoryOp> WildcardsRunnerBase::changed_ops() const {
    std::vector<DirectoryOp> ops;
    for (const std::string& filter : actions_.changed_filters)
        ops.push_back(directory_op(filter, state_.routes().routes_of(filter)));
    return ops;
}

std::vector<DirectoryOp> WildcardsRunnerBase::table_ops() const {
    return all_directory_ops(state_.routes());
}

// Alone, routes lead to shards only.
void WildcardsRunnerBase::owe_node_downs() {
    for (const Incarnation node : state_.routes().nodes()) {
        if (services_.mode().ended(node)) propose_own(NodeDown{node});
    }
}

void WildcardsRunner::set_lease(TableLease* lease) {
    lease_ = lease;
    lease_->on_made = [this](LogIndex index) { made(index); };
}

Status WildcardsRunner::load(storage::StateStore& store, LogIndex applied, ClusterTime time) {
    // A copy that begins anew, with fewer routes than this node has said to show.
    if (applied < applied_) {
        lease_->lost();
        outdated_ = outstanding_;
    }
    state().routes().for_each([this](std::string_view filter, const RouteEntry&) {
        if (replaced_filters_.empty() || replaced_filters_.back() != filter)
            replaced_filters_.emplace_back(filter);
    });
    reloaded_ = true;
    applied_ = applied;
    return WildcardsRunnerBase::load(store, applied, time);
}

void WildcardsRunner::unloaded() {
    WildcardsRunnerBase::unloaded();
    outdated_ = outstanding_;
}

void WildcardsRunner::publish(LogIndex index, std::vector<GroupAnswer> answers) {
    applied_ = index;
    if (!answers.empty()) waiting_.push_back({index, std::move(answers)});
    if (!reloaded_) show_changed(changed_ops(), index);
    lease_->committed(index);
}

void WildcardsRunner::show_changed(std::vector<DirectoryOp> ops, LogIndex index) {
    auto parcel = std::make_unique<WorkerParcel>();
    parcel->wildcards_shown = index;
    ++outstanding_;
    show(std::move(ops), std::move(parcel));
}

void WildcardsRunner::shown(LogIndex index) {
    --outstanding_;
    if (outdated_ == 0) return lease_->shown(index);
    --outdated_;
}

void WildcardsRunner::made(LogIndex index) {
    while (!waiting_.empty() && waiting_.front().index <= index) {
        for (GroupAnswer& answer : waiting_.front().answers)
            services_.route_answer(std::move(answer));
        waiting_.pop_front();
    }
}

void WildcardsRunner::turn() {
    if (reloaded_) {
        reloaded_ = false;
        std::vector<DirectoryOp> ops;
        for (const std::string& filter : replaced_filters_)
            ops.push_back(directory_op(filter, {}));
        replaced_filters_.clear();
        std::ranges::move(table_ops(), std::back_inserter(ops));
        show_changed(std::move(ops), applied_);
        lease_->committed(applied_);
    }
    const auto now = services_.context().others->clock.now();
    if (now < next_tick_) return;
    next_tick_ = now + kLeaseTick;
    lease_->tick();
}

void WildcardsRunner::begin_leading() {
    lease_->lead(term(), group_->term_start());
    services_.mode().lead(group_id(), term());
    owe_node_downs();
}

void WildcardsRunner::end_leading() {
    waiting_.clear();
    lease_->follow();
}

void WildcardsRunner::peers_changed(const std::vector<NodeId>& /*linked*/) {
    if (leading()) owe_node_downs();
}

}  // namespace quorate::cluster
