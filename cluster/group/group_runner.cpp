#include "cluster/group/group_runner.h"

#include <algorithm>
#include <utility>

#include "proto/base/assert.h"
#include "storage/keys.h"

namespace quorate::cluster {
namespace {

// After so long a round asks all voters: what it costs a shard when a follower falls silent.
constexpr std::chrono::milliseconds kNarrowRound{10};
// So long before their time is up, deferred commands join the log request of any other group.
constexpr std::chrono::milliseconds kDeferredJoin{20};
// In a cadence all workers propose at the same time, and so long apart they still share a sync.
constexpr std::chrono::microseconds kGatherWorkers{50};
// Of entries that all followers of shards apply in one turn. A node that returns has a backlog in
// each of them, and `meta`, the leases and the shards that it leads must not wait for all of it.
constexpr std::size_t kFollowerApplyBytes = std::size_t{128} << 10U;

}  // namespace

GroupRunner::GroupRunner(GroupContext context, storage::LogSink& sink, GroupRunnerOptions options)
    : context_(context),
      sink_(sink),
      options_(std::move(options)),
      next_tick_(context.clock.now() + options_.tick) {
    if (context_.messages == nullptr) return;
    // No two processes of a node begin in the same nanosecond.
    const auto life = static_cast<uint32_t>(context.clock.now().count());
    heartbeats_.emplace(*context_.messages, options_.worker, options_.workers, life);
    context_.messages = &*heartbeats_;
    context_.heartbeats = &*heartbeats_;
    context_.appends = &appends_.emplace(*heartbeats_);
}

GroupRunner::~GroupRunner() = default;

Result<Group*> GroupRunner::add(const GroupOptions& options, StateMachine& machine) {
    if (groups_.contains(options.id)) {
        return Error{ErrorCode::AlreadyExists, "group " + std::to_string(options.id.value()) +
                                                   " already has a replica on this node"};
    }
    if (removals_.contains(options.id)) {
        return Error{ErrorCode::Unavailable,
                     "group " + std::to_string(options.id.value()) + " is being removed"};
    }
    cuts_.erase(options.id);  // one of before
    Result<std::unique_ptr<Group>> group = Group::open(options, context_, machine);
    if (!group) return group.error();
    Group* added = group->get();
    groups_.emplace(options.id, std::move(*group));
    added->set_touched(&touched_);
    added->set_counters(&counters_);
    added->touch();
    return added;
}

Group* GroupRunner::find(GroupId id) {
    const auto found = groups_.find(id);
    return found == groups_.end() ? nullptr : found->second.get();
}

// First the log, then the state: the other order would leave a log whose state is gone. Whatever
// the group has asked the flusher for comes back before the flush that ends the removal.
Status GroupRunner::remove(GroupId id, std::function<void()> done) {
    const auto [removal, created] = removals_.try_emplace(id);
    if (!created) {
        return Error{ErrorCode::Unavailable,
                     "group " + std::to_string(id.value()) + " is already being removed"};
    }
    removal->second.done = std::move(done);
    to_remove_.push_back(id);
    auto found = groups_.extract(id);
    if (!found) return {};
    Group* group = found.mapped().get();
    removal->second.group = std::move(found.mapped());
    group->retire();
    std::erase(touched_, group);
    std::erase(held_, group);
    for (Request& request : requests_) {
        std::erase(request.writers, group);
    }
    return {};
}

void GroupRunner::remove_state(GroupId id) {
    Status done = context_.state.drop(storage::group_prefix(id));
    const auto finish = [this, id] {
        const auto removal = removals_.extract(id);
        if (removal.mapped().done) removal.mapped().done();
    };
    if (done && context_.flusher != nullptr) {
        context_.flusher->flush(finish);
        return;
    }
    if (done) done = context_.state.flush();
    if (done) {
        finish();
        return;
    }
    if (!options_.on_failure) QUORATE_FATAL(done.error().message.c_str());
    options_.on_failure(done.error());
}

bool GroupRunner::turn() {
    figures_ = TurnFigures{};
    counters_.commits.clear();
    run_ticks();
    widen_rounds();
    end_deferrals();
    if (heartbeats_ && heartbeats_->take_speak()) {
        for (auto& [id, group] : groups_) {
            if (group->leading()) group->wake();
        }
    }
    const bool hold = holds_proposals();
    if (!hold) {
        for (Group* group : std::exchange(held_, {}))
            group->touch();
    }
    turn_.swap(touched_);
    write_log(hold);
    if (const auto late = appends_ ? appends_->deadline() : std::nullopt) {
        if (const auto now = context_.clock.now(); now >= *late) appends_->release(now);
    }
    if (heartbeats_) heartbeats_->flush();
    apply();
    if (heartbeats_) heartbeats_->flush();
    turn_.clear();
    return !touched_.empty();
}

void GroupRunner::run_ticks() {
    const std::chrono::nanoseconds now = context_.clock.now();
    if (now < next_tick_) return;
    // After a pause one tick, not a burst of them: missed time is no reason to depose anybody.
    next_tick_ = now + options_.tick;
    for (const auto& task : std::exchange(tick_tasks_, {}))
        task();
    if (heartbeats_) heartbeats_->tick();
    if (appends_) appends_->tick(now);
    for (auto& [id, group] : groups_) {
        if (group->needs_ticks()) group->tick();
    }
}

void GroupRunner::widen_rounds() {
    for (; !narrow_rounds_.empty(); narrow_rounds_.pop_front()) {
        const NarrowRound& oldest = narrow_rounds_.front();
        Group* group = find(oldest.group);
        if (group == nullptr || group->narrow_round() != oldest.round) continue;
        if (context_.clock.now() < oldest.until) return;
        group->widen_round();
    }
}

// Those of all groups at once, so that they share one sync and one message per node.
void GroupRunner::end_deferrals() {
    if (!deferred_until_) return;
    const std::chrono::nanoseconds left = *deferred_until_ - context_.clock.now();
    if (left > kDeferredJoin) return;
    if (left.count() > 0 && std::ranges::none_of(touched_, &Group::has_pending)) return;
    deferred_until_.reset();
    for (auto& [id, group] : groups_)
        group->end_deferral();
}

bool GroupRunner::holds_proposals() {
    // What other leaders send is written as it comes, so on a slow disk there is always some under
    // way: what is led here must not wait for that.
    if (proposing_ >= storage::kLogRequestsInFlight) return true;
    if (!in_cadence_ && uncommitted_.empty()) return false;
    const bool over = context_.clock.now() >= linger_until_;
    if (in_cadence_ && !over) return true;
    in_cadence_ = false;
    std::erase_if(uncommitted_, [&](const auto& proposed) {
        const Group* group = over ? nullptr : find(proposed.first);
        return group == nullptr || group->committed() >= proposed.second;
    });
    return !uncommitted_.empty();
}

void GroupRunner::begin_linger() {
    const std::chrono::nanoseconds now = context_.clock.now();
    if (options_.cadence != nullptr) options_.cadence->count_request();
    const auto next = options_.cadence == nullptr ? std::nullopt : options_.cadence->next(now);
    in_cadence_ = next.has_value();
    linger_until_ = next.value_or(now + options_.linger);
}

void GroupRunner::write_log(bool hold) {
    storage::LogRequest request;
    std::vector<Group*> writers;
    bool proposes = false;
    const bool lingers =
        options_.linger.count() > 0 && (options_.cadence == nullptr || options_.cadence->lingers());
    std::size_t follower_bytes = kFollowerApplyBytes;
    for (Group* group : turn_) {
        const bool pending = group->has_pending();
        if (const auto until = group->deferred_until_)
            deferred_until_ = std::min(*until, deferred_until_.value_or(*until));
        const raft::ReadId round = group->narrow_round();
        if (group->collect(request.batch, hold, follower_bytes)) writers.push_back(group);
        if (const raft::ReadId begun = group->narrow_round(); begun > round)
            narrow_rounds_.push_back({group->id(), begun, context_.clock.now() + kNarrowRound});
        if (pending && !group->has_pending()) {
            proposes = true;
            if (lingers) uncommitted_.emplace_back(group->id(), group->last_index());
        }
        if (hold && group->has_pending() &&
            std::find(held_.begin(), held_.end(), group) == held_.end()) {
            held_.push_back(group);
        }
    }
    for (const auto& [id, synced] : std::exchange(cuts_, {})) {
        if (Group* group = find(id)) group->cut(synced, request.batch);
    }
    for (const GroupId id : to_remove_) {
        request.batch.remove(id);
    }
    if (writers.empty() && request.batch.empty()) return;
    figures_.entries_written = request.batch.entries();
    requests_.push_back(Request{std::move(writers), std::exchange(to_remove_, {}), proposes});
    if (proposes) {
        ++proposing_;
        begin_linger();
        if (in_cadence_ && options_.workers > 1) request.gather = kGatherWorkers;
    }
    request.done = options_.post_log_done;
    sink_.submit(std::move(request));
}

void GroupRunner::log_done() {
    ASSERT(!requests_.empty(), "a request completed that was never made");
    const Request request = std::move(requests_.front());
    requests_.pop_front();
    if (request.proposes) --proposing_;
    for (Group* group : request.writers) {
        group->persisted();
    }
    for (const GroupId id : request.removed) {
        remove_state(id);
    }
}

void GroupRunner::apply() {
    std::erase_if(turn_, [](const Group* group) { return !group->has_committed(); });
    if (turn_.empty()) return;
    const std::chrono::nanoseconds started = context_.clock.now();
    state_batch_.clear();
    for (Group* group : turn_) {
        figures_.entries_applied += group->committed_.size();
        group->commands_applied_ = 0;
        group->note_commits(started);
        group->apply_committed(state_batch_);
        figures_.commands_applied += group->commands_applied_;
    }
    const Status written = context_.state.write(state_batch_);
    if (!written) {
        if (!options_.on_failure) QUORATE_FATAL(written.error().message.c_str());
        options_.on_failure(written.error());
        return;
    }
    if (context_.disk != nullptr) context_.disk->wrote(state_batch_.bytes());
    figures_.apply = context_.clock.now() - started;
    for (Group* group : turn_) {
        group->after_apply();
    }
}

void GroupRunner::state_synced(GroupId id, LogIndex synced) {
    cuts_[id] = synced;
}

bool GroupRunner::any_needs_ticks() const {
    return std::any_of(groups_.begin(), groups_.end(),
                       [](const auto& entry) { return entry.second->needs_ticks(); });
}

std::optional<std::chrono::nanoseconds> GroupRunner::next_tick() const {
    std::optional<std::chrono::nanoseconds> next = deferred_until_;
    const auto by = [&next](std::chrono::nanoseconds at) {
        next = std::min(at, next.value_or(at));
    };
    if (!held_.empty() && proposing_ < storage::kLogRequestsInFlight) by(linger_until_);
    if (tick_tasks_.empty() && !any_needs_ticks()) return next;
    by(next_tick_);
    if (!narrow_rounds_.empty()) by(narrow_rounds_.front().until);
    if (const auto late = appends_ ? appends_->deadline() : std::nullopt) by(*late);
    return next;
}

}  // namespace quorate::cluster
