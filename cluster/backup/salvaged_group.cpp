#include "cluster/backup/salvaged_group.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "cluster/group/group_reader.h"
#include "storage/keys.h"

namespace quorate::cluster {
namespace {

// Without a log to name it: the lowest, since a higher one may be half a snapshot.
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

// Reads every record, so that none fails when the backup is half written.
Result<EntryId> load_checked(storage::StateStore& state, OfflineMachine& machine) {
    const Status read = state.scan({}, {}, [](std::string_view, std::string_view) { return true; });
    if (!read.ok()) return read.error();
    Result<EntryId> applied = last_entry_of(state);
    if (!applied.ok()) return applied;
    if (Status loaded = machine.load(state, applied->index, {}); !loaded.ok())
        return loaded.error();
    return applied;
}

}  // namespace

bool SalvagedGroup::better_than(const SalvagedGroup& other) const {
    return std::tuple(last.term, last.index, held, problem.empty()) >
           std::tuple(other.last.term, other.last.index, other.held, other.problem.empty());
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
    if (out.problem.empty() && !log->exists) return lost_group("no replica on this disk", false);

    const Generation generation =
        meta.ok() ? meta->generation : oldest_generation(engine.state(), group);
    out.stored = std::make_unique<storage::StateView>(engine.state(),
                                                      storage::state_prefix(group, generation));
    out.state = std::make_unique<storage::OverlayState>(out.stored.get());
    Result<EntryId> applied = load_checked(*out.state, machine);
    if (!applied.ok() && meta.ok() && meta->base.index == LogIndex()) {
        // The log was never truncated, so it can do without the state.
        out.state = std::make_unique<storage::OverlayState>(nullptr);
        applied = load_checked(*out.state, machine);
    }
    if (!applied.ok()) return lost_group("the state is damaged: " + applied.error().message);
    out.last = *applied;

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
    if (log.ok()) {
        const LogIndex committed = std::max(log->hard_state.commit, applied->index);
        out.unconfirmed = out.last.index.value() - std::min(committed, out.last.index).value();
    }
    return out;
}

}  // namespace quorate::cluster
