#include "cluster/backup/restore.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "cluster/group/group_reader.h"
#include "cluster/group/snapshot_stream.h"
#include "cluster/meta/meta_keys.h"
#include "cluster/meta/meta_state.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/names.h"
#include "cluster/node/node_file.h"
#include "cluster/shard/actions.h"
#include "cluster/shard/command.h"
#include "cluster/shard/wildcard_state.h"
#include "cluster/topics/state_key.h"
#include "proto/backup/backup_file.h"
#include "storage/keys.h"
#include "storage/overlay_state.h"
#include "storage/read_only_engine.h"

namespace quorate::cluster {
namespace {

constexpr std::size_t kReadBytes = std::size_t{1} << 20U;
constexpr uint32_t kStepLimit = 4096;  // routes of a node that are removed at a time
// Shards remember the highest term they have heard of each other, perhaps a later one than the
// group's own state is of.
constexpr uint64_t kTermsSkipped = uint64_t{1} << 20U;
constexpr Generation kFirst{1};
constexpr ReplicaId kOnly = replica_id(NodeId(1), kFoundingReplica);

// The whole file, from its beginning.
Status read_backup(const std::string& file, BackupReader& reader,
                   const BackupReader::Visit& visit) {
    const auto failed = [&file] {
        return Error{ErrorCode::NotFound, file + ": " + std::strerror(errno)};
    };
    const std::unique_ptr<FILE, int (*)(FILE*)> in(std::fopen(file.c_str(), "re"), &std::fclose);
    if (!in) return failed();
    std::string piece(kReadBytes, '\0');
    for (;;) {
        const std::size_t size = std::fread(piece.data(), 1, piece.size(), in.get());
        if (std::ferror(in.get()) != 0) return failed();
        if (size == 0) return reader.finish();
        if (Status taken = reader.add(std::string_view(piece).substr(0, size), visit); !taken)
            return taken;
    }
}

CommandHeader of_a_leader(Incarnation incarnation) {
    CommandHeader header;
    header.lane = {incarnation, 0, LaneClass::Leader};
    return header;
}

class Restorer {
  public:
    Restorer(const RestoreOptions& options, storage::RocksEngine& engine)
        : options_(options), engine_(engine) {}

    Status take(const BackupPart& part);
    Result<storage::StateView> new_state(GroupId group);
    // Ends what was bound to the nodes of before.
    Status settle();
    // From here on the directory holds a cluster.
    Status found();

  private:
    [[nodiscard]] storage::StateView view(GroupId group) {
        return {engine_.state(), storage::state_prefix(group, kFirst)};
    }
    Status settle_shard(ShardId shard);
    Status settle_wildcards();
    Status settle_meta();

    const RestoreOptions& options_;
    storage::RocksEngine& engine_;
    std::unique_ptr<SnapshotWriter> writer_;  // of the group that is being read
    std::vector<GroupId> groups_;
    bool from_backup_ = false;  // an import has the last state of its clients
};

Status Restorer::take(const BackupPart& part) {
    from_backup_ = true;
    if (writer_ == nullptr) {
        writer_ = std::make_unique<SnapshotWriter>(engine_.state(),
                                                   storage::state_prefix(part.group, kFirst));
        groups_.push_back(part.group);
    }
    if (Status added = writer_->add(part.bytes); !added.ok()) return added;
    if (!part.last) return {};
    const bool complete = writer_->complete();
    writer_.reset();
    if (complete) return {};
    return Error{ErrorCode::Corrupt,
                 "the backup is corrupt: the state of a Raft group is incomplete"};
}

Result<storage::StateView> Restorer::new_state(GroupId group) {
    storage::StateView store = view(group);
    storage::StateBatch leftovers;  // of an interrupted attempt
    leftovers.set_prefix(store.prefix());
    leftovers.remove_range({}, {});
    if (Status written = store.write(leftovers); !written.ok()) return written.error();
    groups_.push_back(group);
    return store;
}

Status Restorer::settle() {
    for (uint32_t shard = 0; shard < options_.layout.shards; ++shard) {
        if (Status settled = settle_shard(ShardId(shard)); !settled.ok()) return settled;
    }
    if (Status settled = settle_wildcards(); !settled.ok()) return settled;
    return settle_meta();
}

// Connections, routes and lanes of earlier starts end as when their nodes are down.
Status Restorer::settle_shard(ShardId shard) {
    storage::StateView store = view(group_of(shard));
    ShardState state({shard, options_.layout}, with_initial_limits(options_.shard));
    if (Status loaded = state.load(store); !loaded.ok()) return loaded;
    storage::StateBatch batch;
    batch.set_prefix(store.prefix());
    state.drop_online_messages(batch);
    if (from_backup_) {
        state.forget_received_ids();
        state.end_entry(batch);
    }
    if (Status written = store.write(batch); !written.ok()) return written;
    batch.clear();
    Actions actions;
    for (auto gone = state.attached_incarnations(); !gone.empty();
         gone = state.attached_incarnations()) {
        state.begin_entry(options_.wall_ms);
        for (const Incarnation each : gone) {
            std::string command;
            encode_command(command, of_a_leader(each), NodeDown{each});
            const Status applied = state.apply(state.now(), command, batch, actions);
            if (!applied.ok()) return applied;
        }
        state.end_entry(batch);
        if (Status written = store.write(batch); !written.ok()) return written;
        batch.clear();
        actions.clear();
    }
    return {};
}

Status Restorer::settle_wildcards() {
    storage::StateView store = view(kWildcardsGroup);
    WildcardState state(kStepLimit);
    if (Status loaded = state.load(store); !loaded.ok()) return loaded;
    storage::StateBatch batch;
    batch.set_prefix(store.prefix());
    Actions actions;
    while (!state.routes().nodes().empty()) {
        const Incarnation gone = *state.routes().nodes().begin();
        std::string command;
        encode_command(command, of_a_leader(gone), NodeDown{gone});
        if (Status applied = state.apply(command, batch, actions); !applied.ok()) return applied;
        state.end_entry(batch);
        if (Status written = store.write(batch); !written.ok()) return written;
        batch.clear();
        actions.clear();
    }
    return {};
}

Status Restorer::settle_meta() {
    storage::StateView store = view(kMetaGroup);
    MetaState state;
    if (Status loaded = state.load(store); !loaded.ok()) return loaded;
    storage::StateBatch batch;
    batch.set_prefix(store.prefix());
    write_anew(state, options_.cluster_id, options_.node_name, batch, options_.restore_connectors);
    if (options_.keep_record) {
        state.users()->scan("", [&](const UserTable::Entry& entry) {
            if (!options_.keep_record(entry.first))
                batch.remove(text_key(kUserKind, entry.first).view());
            return true;
        });
    }
    return store.write(batch);
}

Status Restorer::found() {
    if (Status flushed = engine_.state().flush(); !flushed.ok()) return flushed;
    std::vector<EntryId> bases;
    Term highest;
    for (const GroupId group : groups_) {
        const storage::StateView store = view(group);
        const auto base = last_entry_of(store);
        if (!base.ok()) return base.error();
        bases.push_back(*base);
        highest = std::max(highest, base->term);
    }
    storage::LogBatch batch;
    for (std::size_t at = 0; at < groups_.size(); ++at) {
        storage::GroupMeta meta;
        meta.generation = kFirst;
        meta.replica = kOnly;
        meta.base = bases[at];
        meta.configuration = raft::encode(raft::Configuration{{kOnly}});
        batch.meta(groups_[at], std::move(meta));
        batch.hard_state(groups_[at],
                         {Term(highest.value() + kTermsSkipped), ReplicaId(), bases[at].index});
    }
    return engine_.log().write({&batch, 1}, storage::Durability::Synced);
}

Error already_holds_data(const std::string& directory) {
    return {ErrorCode::AlreadyExists,
            directory + " already contains data; restore into an empty data directory"};
}

// The id that the directory has, or gets now. An interrupted restore has left one. From here on no
// other start opens the directory before everything is in it.
Result<uint64_t> name(storage::RocksEngine& engine, const RestoreOptions& options) {
    const auto groups = engine.log().groups();
    if (!groups.ok()) return groups.error();
    const std::string& dir = options.storage.data_dir;
    const Error holds = already_holds_data(dir);
    if (!groups->empty()) return holds;
    if (const Status alone = check_runs_alone(dir); !alone.ok()) return holds;
    if (engine.cluster_id().empty()) {
        if (Status begun = engine.begin_restore(); !begun.ok()) return begun.error();
        const DiskName fresh{options.cluster_id, options.layout};
        const Status named = engine.set_cluster_id(encode(fresh));
        return named.ok() ? Result<uint64_t>(options.cluster_id) : named.error();
    }
    const auto stored = decode_disk_name(engine.cluster_id());
    const bool same = stored && stored->layout.shards == options.layout.shards &&
                      stored->layout.topic_hash_levels == options.layout.topic_hash_levels;
    if (!same) return holds;
    if (Status begun = engine.begin_restore(); !begun.ok()) return begun.error();
    return stored->cluster_id;
}

Status check_layout(const BackupHead& head, const ShardLayout& layout) {
    if (head.shards == layout.shards && head.topic_hash_levels == layout.topic_hash_levels)
        return {};
    return Error{ErrorCode::InvalidArgument,
                 "the backup was taken with cluster.shards " + std::to_string(head.shards) +
                     " and cluster.topic_hash_levels " + std::to_string(head.topic_hash_levels) +
                     ", which cannot be changed; restore it with these values"};
}

// Finds the cluster's record among the first of `meta`, and keeps no more than it needs for that.
class LevelFinder {
  public:
    Status take(const BackupPart& part) {
        if (part.group != kMetaGroup || level_ != 0) return {};
        if (Status added = writer_.add(part.bytes); !added.ok()) return added;
        const StateKey key(Family::Meta);
        return records_.scan(key.view(), family_end(Family::Meta),
                             [this](std::string_view /*key*/, std::string_view value) {
                                 RecordReader in(value);
                                 MetaCluster cluster;
                                 // A later version of the record has its level in the same place.
                                 (void)read_record(in, cluster);
                                 level_ = cluster.feature_level;
                                 return false;
                             });
    }
    [[nodiscard]] uint32_t level() const { return level_; }

  private:
    storage::OverlayState records_{nullptr};
    SnapshotWriter writer_{records_, ""};
    uint32_t level_ = 0;
};

Status check_level(const BackupHead& head, uint32_t level, uint32_t offered) {
    if (level <= offered) return {};
    return Error{
        ErrorCode::InvalidArgument,
        fmt::format("the backup was taken by release {} at feature level {}, but this node "
                    "offers level {}; {}",
                    head.version, level, offered,
                    level <= kFeatureLevel ? "raise or remove cluster.feature_level"
                                           : "restore it with that release or a later one")};
}

// Before the directory is opened for writing: it may be the last copy of something.
Status check_vacant(const storage::StorageOptions& options) {
    const auto engine = storage::ReadOnlyEngine::open(options, storage::OnDamage::Refuse);
    if (!engine.ok() && engine.error().code == ErrorCode::NotFound) return {};
    if (!engine.ok() && engine.error().code != ErrorCode::Corrupt) return engine.error();
    if (engine.ok()) {
        const auto groups = (*engine)->log().groups();
        if (groups.ok() && groups->empty()) return {};
    }
    return already_holds_data(options.data_dir);
}

Status fill_directory(const RestoreOptions& options,
                      const std::function<Status(Restorer&, uint64_t cluster_id)>& fill) {
    storage::StorageOptions storage = options.storage;
    storage.restoring = true;
    if (Status vacant = check_vacant(storage); !vacant.ok()) return vacant;
    if (options.dry_run)
        return check_runs_alone(storage.data_dir).ok() ? Status()
                                                       : already_holds_data(storage.data_dir);
    auto engine = storage::RocksEngine::open(storage);
    if (!engine.ok()) return engine.error();
    const auto named = name(**engine, options);
    if (!named.ok()) return named.error();
    RestoreOptions known = options;
    known.cluster_id = *named;
    Restorer restorer(known, **engine);
    if (Status filled = fill(restorer, known.cluster_id); !filled.ok()) return filled;
    if (Status settled = restorer.settle(); !settled.ok()) return settled;
    if (Status founded = restorer.found(); !founded.ok()) return founded;
    return (*engine)->end_restore();
}

}  // namespace

Status restore(const RestoreOptions& options, const std::string& file) {
    BackupReader check;
    LevelFinder finder;
    const auto find = [&](const BackupHead&, const BackupPart& part) { return finder.take(part); };
    if (Status sound = read_backup(file, check, find); !sound.ok()) return sound;
    if (Status known = check_level(check.head(), finder.level(), options.feature_level);
        !known.ok())
        return known;
    if (Status same = check_layout(check.head(), options.layout); !same.ok()) return same;

    return fill_directory(options, [&file](Restorer& restorer, uint64_t /*cluster_id*/) {
        BackupReader reader;
        return read_backup(file, reader, [&restorer](const BackupHead&, const BackupPart& part) {
            return restorer.take(part);
        });
    });
}

Status restore_built(const RestoreOptions& options, const FillGroups& fill) {
    return fill_directory(options, [&fill](Restorer& restorer, uint64_t cluster_id) {
        return fill(cluster_id, [&restorer](GroupId group) { return restorer.new_state(group); });
    });
}

}  // namespace quorate::cluster
