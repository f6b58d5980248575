#include "cluster/backup/salvaged_group.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "cluster/backup/damaged_state.h"
#include "cluster/group/group_reader.h"
#include "storage/keys.h"

namespace quorate::cluster {
namespace {

// Chooses the state's generation when no log names it. It takes the lowest, because a higher one
// may be a partly installed snapshot.
Generation oldest_generation(const storage::StateStore& state, GroupId group) {
    const std::string prefix = storage::group_prefix(group);
    const auto first = state.cursor(prefix, storage::prefix_end(prefix));
    if (!first->valid()) return Generation(1);
    return Generation(storage::KeyReader(first->key().substr(prefix.size())).u32());
}

SalvagedGroup lost_group(std::string problem, bool held = true) {
    SalvagedGroup out;
    out.problem = std::move(problem);
    out.held = held;
    return out;
}

// Loads the state, and returns its last applied entry. It reads every record, so that no read fails
// when the backup is half written. `base` is where the group's log begins, if that is known.
Result<EntryId> load_checked(SalvagedGroup& group, OfflineMachine& machine,
                             std::optional<EntryId> base, bool lacks_table) {
    const bool log_has_all = base && base->index == LogIndex();
    storage::StateBatch recovered;
    Status read = group.stored->find_holes(recovered);
    std::vector<storage::ReadableState::Hole> holes = group.stored->holes();
    // A table file that was left out causes no failed read, so the whole state counts as one hole.
    if (lacks_table) holes = {{"", "\xff"}};
    const bool damaged = !holes.empty();
    if (read.ok() && !damaged) read = machine.load(*group.state, {}, {});
    // A log that was never truncated can rebuild everything, so begin with an empty state.
    if (log_has_all && (damaged || !read.ok())) {
        group.state = std::make_unique<storage::OverlayState>(nullptr);
        read = machine.load(*group.state, {}, {});
    } else if (damaged && read.ok()) {
        read = group.state->write(recovered);
        const Result<uint64_t> lost = prune_damaged_state(*group.state, holes, machine);
        if (!lost.ok()) return lost.error();
        group.unreadable = *lost;
    }
    if (!read.ok()) return read.error();
    Result<EntryId> applied = last_entry_of(*group.state);
    if (!applied.ok() || applied->index != LogIndex() || group.unreadable == 0) return applied;
    // The record of the last applied entry is lost. The state had reached at least the log's base,
    // so the replay begins there. Applying some entries twice is better than losing the group.
    if (base) return *base;
    return Error{ErrorCode::Corrupt, "the record of its last entry is unreadable"};
}

void note_committed(SalvagedGroup& group, const storage::GroupLog& log) {
    const LogIndex index =
        std::min(std::max(log.hard_state.commit, log.marked_commit), group.last.index);
    for (const EntryId start : log.term_starts) {
        if (start.index <= group.committed.index || start.index > index ||
            start.term == group.committed.term)
            continue;
        group.terms.add(start);
        group.committed = start;
    }
    group.committed.index = std::max(group.committed.index, index);
    group.unconfirmed = group.last.index.value() - group.committed.index.value();
}

}  // namespace

bool SalvagedGroup::better_than(const SalvagedGroup& other) const {
    return std::tuple(last.term, last.index, held, problem.empty()) >
           std::tuple(other.last.term, other.last.index, other.held, other.problem.empty());
}

void SalvagedGroup::catch_up_with(const SalvagedGroup& damaged, GroupId group,
                                  OfflineMachine& machine) {
    // The other log continues this one if both end in the same term, or this one is all committed.
    const bool is_prefix = last.term == damaged.last.term || last == committed;
    if (missing() || unreadable > 0 || damaged.unreadable == 0 || !is_prefix ||
        !machine.load(*state, {}, {}).ok())
        return;
    last =
        replay_tail({damaged.source->log(), group, last, damaged.last.index}, machine, *state).last;
}

SalvagedGroup salvage_group(storage::ReadOnlyEngine& engine, GroupId group,
                            OfflineMachine& machine) {
    const Result<storage::GroupLog> log = engine.log().load(group);
    const Result<storage::GroupMeta> meta = engine.log().meta(group);
    SalvagedGroup out;
    out.source = &engine;
    out.held = true;
    out.problem = log.ok() ? log->amnesia : log.error().message;
    if (out.problem.empty() && !engine.log_whole()) out.problem = "the Raft log is damaged";
    if (engine.log_lacks_table(storage::group_prefix(group)))
        out.problem = "a file of the Raft log is unreadable";
    if (out.problem.empty() && !log->exists) return lost_group("no replica on this disk", false);

    const Generation generation =
        meta.ok() ? meta->generation : oldest_generation(engine.state(), group);
    const std::string prefix = storage::state_prefix(group, generation);
    const bool lacks_table = engine.state_lacks_table(prefix);
    out.stored = std::make_unique<storage::ReadableState>(engine, prefix);
    out.state = std::make_unique<storage::OverlayState>(out.stored.get());
    std::optional<EntryId> base;
    if (meta.ok() &&
        (meta->base.index != LogIndex() || !engine.log_lacks_table(storage::group_prefix(group))))
        base = meta->base;
    const Result<EntryId> applied = load_checked(out, machine, base, lacks_table);
    if (!applied.ok()) return lost_group("the state is damaged: " + applied.error().message);
    out.last = out.committed = *applied;
    if (const Result<TermStarts> terms = TermStarts::read(*out.state)) out.terms = *terms;
    if (out.problem.empty() && out.unreadable > 0 && lacks_table)
        out.problem = "a file of the state is unreadable, so data may be missing or out of date";
    if (out.problem.empty() && out.unreadable > 0)
        out.problem = "unreadable messages were skipped: " + std::to_string(out.unreadable);

    if (meta.ok()) {
        out.replica = meta->replica;
        // A log that does not load is read as far as it goes.
        const LogIndex end = log.ok() ? log->last.index : LogIndex(UINT64_MAX - 1);
        const Replayed tail =
            replay_tail({engine.log(), group, *applied, end}, machine, *out.state);
        out.last = tail.last;
        if (out.problem.empty() && !tail.stopped.ok()) out.problem = tail.stopped.error().message;
        if (out.problem.empty() && applied->index > end)
            out.problem = "the Raft log has lost entries";
    }
    if (out.missing())
        return lost_group(out.problem.empty() ? "the replica had no data yet" : out.problem);
    if (log.ok()) note_committed(out, *log);
    return out;
}

}  // namespace quorate::cluster
