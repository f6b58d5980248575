#include "tests/sim/whole/node/watched_shard.h"

#include <utility>
#include <variant>

#include <fmt/format.h>

#include "tests/sim/whole/checkers/legacy.h"

namespace quorate::sim::whole {

WatchedShard::WatchedShard(Place place, cluster::ShardRunner& runner)
    : place_(std::move(place)),
      runner_(runner),
      random_(place_.stage.random(
          fmt::format("shard {} {}", runner.shard().value(), place_.stage.life(place_.node)))) {}

bool WatchedShard::has_old_rules() const {
    return !runner_.state().limits().has(cluster::kFloorShardRules);
}

Status WatchedShard::apply(const cluster::CommandEntry& entry, storage::StateBatch& batch) {
    const bool old = has_old_rules();
    if (old) check_old_entry(entry.commands);
    if (runner_.leading()) count_batches(entry.commands);
    if (Status status = runner_.apply(entry, batch); !status.ok()) return status;
    if (old && !has_old_rules()) maybe_crash();
    check_invariants();
    return {};
}

void WatchedShard::check_old_entry(cluster::CommandReader commands) {
    while (const auto bytes = commands.next()) {
        const auto command = cluster::decode_command(*bytes);
        if (!command.ok() || command->header.lane.incarnation == kOldIncarnation) continue;
        const auto* limits = std::get_if<cluster::SetLimits>(&command->body);
        if (limits == nullptr || !limits->limits.has(cluster::kFloorShardRules))
            place_.stage.violate("a command of this release is applied under old rules");
        return;
    }
}

void WatchedShard::count_batches(cluster::CommandReader commands) {
    while (const auto bytes = commands.next()) {
        if (!cluster::is_replay(*bytes) &&
            cluster::lane_class_of(*bytes) != cluster::LaneClass::Leader)
            continue;
        const auto command = cluster::decode_command(*bytes);
        if (!command.ok()) continue;
        const auto* run = std::get_if<cluster::GroupPick>(&command->body);
        const auto* page = std::get_if<cluster::Replay>(&command->body);
        if (run != nullptr && !run->further.empty()) ++place_.stage.counts[Count::PickRuns];
        if (page != nullptr && !page->fences.empty()) ++place_.stage.counts[Count::JoinedPages];
    }
}

// The check walks the whole state, so a large one is checked less often.
void WatchedShard::check_invariants() {
    constexpr uint64_t kItemsPerEntry = 64;
    if (unchecked_entries_ > 0) {
        --unchecked_entries_;
        return;
    }
    if (const Status sound = runner_.state().check_invariants(); !sound.ok())
        place_.stage.violate("an invariant of a shard is broken: " + sound.error().message);
    const cluster::ShardCounts counts = runner_.state().counts();
    unchecked_entries_ = (counts.sessions + counts.queued_messages + counts.group_messages +
                          counts.outbox + counts.retained + counts.routes) /
                         kItemsPerEntry;
}

void WatchedShard::applied(LogIndex index) {
    runner_.applied(index);
    if (runner_.leading() && has_old_rules()) place_.stage.violate("a leader serves old rules");
}

void WatchedShard::on_leader(Term term) {
    if (!place_.stage.plan.old_rules) return runner_.on_leader(term);
    withheld_ = term;
    play_old_leader(term);
}

void WatchedShard::on_follower(Term term) {
    withheld_.reset();
    runner_.on_follower(term);
}

void WatchedShard::play_old_leader(Term term) {
    constexpr Micros kRetry_us = 20'000;
    if (withheld_ != term) return;
    const auto commands = legacy_commands(place_.stage.plan, runner_.shard(), runner_.state());
    if (commands.empty()) {
        withheld_.reset();
        if (has_old_rules()) maybe_crash();
        return runner_.on_leader(term);
    }
    place_.stage.after(kRetry_us, place_.node, [this, term, commands] {
        place_.worker.post_reserved([this, term, commands] {
            for (const std::string& command : commands) {
                if (withheld_ != term) return;
                if (!place_.worker.group(runner_.group_id())->propose(command).ok()) break;
            }
            play_old_leader(term);
        });
    });
}

// At any moment from before the command is proposed until other nodes have heard of its leader.
void WatchedShard::maybe_crash() {
    Stage& stage = place_.stage;
    constexpr uint64_t kCrashesMax = 6;
    if (!stage.plan.old_rules || stage.counts[Count::MigrationCrashes] >= kCrashesMax ||
        stage.now() >= stage.plan.seconds * kSecond_us || !random_.chance(1, 3))
        return;
    ++stage.counts[Count::MigrationCrashes];
    const Micros commit_us = stage.plan.sync_spread_us + 2 * stage.plan.delay_spread_us;
    stage.after(1 + random_.below(commit_us), place_.node, place_.crash);
}

}  // namespace quorate::sim::whole
