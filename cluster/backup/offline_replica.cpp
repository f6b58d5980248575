#include "cluster/backup/offline_replica.h"

#include "cluster/group/group_ids.h"
#include "cluster/raft/messages.h"

namespace quorate::cluster {

OfflineMachine::OfflineMachine(GroupId group, const ShardLayout& layout,
                               const ShardOptions& options)
    : group_(group), layout_(layout), options_(with_initial_limits(options)) {
    options_.tail_cache_bytes = 0;
    options_.users = nullptr;
}

Status OfflineMachine::load(storage::StateStore& store, LogIndex /*applied*/,
                            ClusterTime /*time*/) {
    const std::optional<ShardId> shard = shard_of_group(group_);
    if (shard) return shard_.emplace(ShardState::Identity{*shard, layout_}, options_).load(store);
    return group_ == kMetaGroup ? meta_.load(store) : wildcards_.load(store);
}

Status OfflineMachine::apply_command(ClusterTime time, std::string_view command,
                                     storage::StateBatch& batch) {
    actions_.clear();
    if (shard_) return shard_->apply(time, command, batch, actions_);
    if (group_ != kMetaGroup) return wildcards_.apply(command, batch, actions_);
    const Result<MetaAnswer> answer = meta_.apply(command, batch);
    return answer.ok() ? Status() : answer.error();
}

Status OfflineMachine::apply(const CommandEntry& entry, storage::StateBatch& batch) {
    CommandReader reader = entry.commands;
    if (shard_) shard_->begin_entry(reader.wall_ms());
    while (const auto command = reader.next()) {
        if (Status applied = apply_command(entry.time, *command, batch); !applied.ok())
            return applied;
    }
    if (shard_) shard_->end_entry(batch);
    if (group_ == kWildcardsGroup) wildcards_.end_entry(batch);
    if (reader.finished()) return {};
    return Error{ErrorCode::Corrupt, "a Raft log entry contains corrupt commands"};
}

Replayed replay_tail(const LogTail& tail, StateMachine& machine, storage::StateStore& state) {
    Replayed out{tail.applied, {}};
    if (tail.to <= tail.applied.index) return out;
    storage::StateBatch batch;
    const auto apply = [&](const storage::StoredEntry& entry) {
        const bool commands = entry.kind == static_cast<uint8_t>(raft::EntryKind::Command) &&
                              !decode_state_check(entry.data);
        if (commands) {
            const CommandReader reader(entry.data);
            batch.clear();
            out.stopped = machine.apply({entry.id, reader.time(), reader}, batch);
            if (out.stopped.ok()) out.stopped = state.write(batch);
        }
        if (out.stopped.ok()) out.last = entry.id;
        return out.stopped.ok();
    };
    const Status read =
        tail.log.read(tail.group, tail.applied.index.next(), tail.to.next(), SIZE_MAX, apply);
    if (out.stopped.ok()) out.stopped = read;
    return out;
}

}  // namespace quorate::cluster
