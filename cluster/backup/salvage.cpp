#include "cluster/backup/salvage.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <utility>

#include "cluster/backup/import.h"
#include "cluster/backup/offline_shard.h"
#include "cluster/backup/salvaged_group.h"
#include "cluster/backup/shard_reconciler.h"
#include "cluster/group/group_ids.h"
#include "cluster/group/group_reader.h"
#include "cluster/group/snapshot_stream.h"
#include "cluster/meta/meta_keys.h"
#include "cluster/node/names.h"
#include "proto/backup/backup_file.h"
#include "storage/damage/repair.h"

namespace quorate::cluster {
namespace {

constexpr std::size_t kSalvagePartBytes = std::size_t{1} << 20U;

// Records the state's last entry, with an index of at least 1. A state at index 0 would be taken
// for empty, and a joining replica would get no snapshot of it.
Status seal_state(SalvagedGroup& group, ClusterTime time) {
    EntryId last = group.last;
    last.index = std::max(last.index, LogIndex(1));
    last.term = std::max(last.term, Term(1));
    storage::StateBatch batch;
    write_last_entry(batch, last, time);
    return group.state->write(batch);
}

class Salvage {
  public:
    explicit Salvage(const SalvageOptions& options) : options_(options) {}

    Status open();
    Status gather();
    Status reconcile();
    Status write(const SalvageSink& sink);

  private:
    [[nodiscard]] OfflineMachine machine_of(GroupId id) const {
        return {id, name_.layout, options_.shard};
    }
    [[nodiscard]] std::optional<DiskName> name_of(storage::ReadOnlyEngine& engine) const;
    SalvagedGroup& find_best(GroupId id);
    void note_gap(GroupId id, const MetaState& meta);
    void note_age(const SalvagedGroup& group, const ShardState& state);
    Status repair_shard(ShardId shard);
    Status repair_meta();

    const SalvageOptions& options_;
    std::vector<std::unique_ptr<storage::ReadOnlyEngine>> engines_;
    DiskName name_;
    std::map<GroupId, SalvagedGroup> groups_;
    // Unix time of each disk's last change
    std::map<const storage::ReadOnlyEngine*, uint64_t> changed_s_;
    ShardReconciler reconciler_;
    SalvageReport report_;
};

// Reads the cluster ID and layout from the file FORMAT, or from `meta` if that file is damaged.
std::optional<DiskName> Salvage::name_of(storage::ReadOnlyEngine& engine) const {
    if (!engine.cluster_id().empty()) return decode_disk_name(engine.cluster_id());
    OfflineMachine machine = machine_of(kMetaGroup);
    const SalvagedGroup found = salvage_group(engine, kMetaGroup, machine);
    if (!machine.load(*found.state, {}, {}).ok() || machine.meta().cluster_id() == 0) return {};
    return DiskName{machine.meta().cluster_id(), machine.meta().cluster().layout};
}

Status Salvage::open() {
    std::vector<std::string> directories = options_.data_dirs;
    for (const std::string& directory : options_.data_dirs)
        std::ranges::move(storage::damaged_copies(directory), std::back_inserter(directories));
    for (const std::string& directory : directories) {
        storage::StorageOptions storage;
        storage.data_dir = directory;
        auto opened = storage::ReadOnlyEngine::open(storage, storage::OnDamage::Skip);
        if (!opened.ok()) return opened.error();
        storage::ReadOnlyEngine& engine = *engines_.emplace_back(std::move(*opened));
        const auto name = name_of(engine);
        if (!name) return Error{ErrorCode::NotFound, directory + " holds no data of a cluster"};
        if (engines_.size() > 1 && encode(*name) != encode(name_)) {
            return Error{ErrorCode::InvalidArgument,
                         directory + " belongs to cluster " + link_cluster_id(name->cluster_id) +
                             ", but " + options_.data_dirs.front() + " to cluster " +
                             link_cluster_id(name_.cluster_id)};
        }
        name_ = *name;
        report_.damage.insert(report_.damage.end(), engine.damage().begin(), engine.damage().end());
    }
    return {};
}

SalvagedGroup& Salvage::find_best(GroupId id) {
    SalvagedGroup& best = groups_[id];
    bool conflict = false;
    for (const auto& engine : engines_) {
        OfflineMachine machine = machine_of(id);
        SalvagedGroup found = salvage_group(*engine, id, machine);
        // Conflicting copies cannot be compared or merged, so the directory listed earlier wins.
        if (found.conflicts_with(best)) {
            conflict = true;
            continue;
        }
        found.catch_up_with(best, id, machine);
        best.catch_up_with(found, id, machine);
        if (engine == engines_.front() || found.better_than(best)) best = std::move(found);
    }
    if (conflict && best.problem.empty())
        best.problem = "the disks have conflicting entries, and those of the first one were kept";
    report_.unreadable += best.unreadable;
    report_.unconfirmed += best.unconfirmed;
    return best;
}

void Salvage::note_gap(GroupId id, const MetaState& meta) {
    const SalvagedGroup& group = groups_.at(id);
    std::string why = group.problem;
    const std::optional<ShardId> shard = shard_of_group(id);
    const MetaGroup* placed = meta.group(id);
    if (why.empty() && shard && placed != nullptr && !placed->configured.votes(group.replica))
        why = "the replica was being added or removed, and may be far behind";
    if (why.empty()) return;
    report_.gaps.push_back({shard ? "shard-" + std::to_string(shard->value()) : std::string("meta"),
                            group.missing(), std::move(why)});
}

Status Salvage::gather() {
    OfflineMachine meta = machine_of(kMetaGroup);
    SalvagedGroup& stored = find_best(kMetaGroup);
    if (Status loaded = meta.load(*stored.state, {}, {}); !loaded.ok()) return loaded;
    if (meta.meta().cluster_id() == 0 && !stored.missing()) {
        stored = {};
        stored.problem = "the replica had no data yet";
    }
    note_gap(kMetaGroup, meta.meta());
    for (uint32_t shard = 0; shard < name_.layout.shards; ++shard) {
        const GroupId id = group_of(ShardId(shard));
        storage::StateStore& state = *find_best(id).state;
        note_gap(id, meta.meta());
        OfflineMachine machine = machine_of(id);
        Status surveyed = machine.load(state, {}, {});
        if (surveyed.ok()) surveyed = reconciler_.survey(machine.shard(), state);
        if (!surveyed.ok()) return surveyed;
    }
    if (!std::ranges::all_of(groups_, [](const auto& each) { return each.second.missing(); }))
        return {};
    return Error{ErrorCode::Corrupt,
                 "nothing can be salvaged from " + options_.data_dirs.front() + ": " +
                     (report_.damage.empty() ? stored.problem : report_.damage.front())};
}

// Dates each disk by the leaders' clocks stored in the data, because a file's time changes with
// every start and every copy. The report gets the oldest disk's date, so that a fresh disk does not
// hide that other shards come from a stale one.
void Salvage::note_age(const SalvagedGroup& group, const ShardState& state) {
    const MessageClock& clock = state.clock();
    if (clock.term == Term()) return;
    const uint64_t since_ms = std::max(state.now(), clock.at).value() - clock.at.value();
    uint64_t& newest = changed_s_[group.source];
    newest = std::max(newest, (clock.wall_ms + since_ms) / 1000);
    report_.written_s = newest;
    for (const auto& [source, changed] : changed_s_)
        report_.written_s = std::min(report_.written_s, changed);
}

Status Salvage::repair_shard(ShardId shard) {
    SalvagedGroup& group = groups_.at(group_of(shard));
    OfflineMachine machine = machine_of(group_of(shard));
    if (Status loaded = machine.load(*group.state, {}, {}); !loaded.ok()) return loaded;
    ShardState& state = machine.shard();
    note_age(group, state);
    for (const std::string& name : state.groups()) {
        const ShardState::GroupQueue part = state.group_queue(name);
        // repair() moves these out
        if (part.role == GroupRole::Part) report_.queued += part.messages;
    }
    if (Status repaired = reconciler_.repair(shard, state, *group.state); !repaired.ok())
        return repaired;
    const ShardCounts counts = state.counts();
    report_.sessions += counts.durable_sessions;
    report_.queued += counts.queued_messages;
    for (const std::string& name : state.groups())
        report_.queued += state.group_queue(name).messages;
    report_.retained += counts.retained;
    return seal_state(group, state.now());
}

// The shards may know node IDs and incarnations that this copy of `meta` has not heard of. They
// treat those as down for ever, so the restored cluster must not assign the same numbers again.
Status Salvage::repair_meta() {
    SalvagedGroup& group = groups_.at(kMetaGroup);
    if (group.missing()) {
        const Status formed = form_meta({*group.state, ""}, std::max<uint64_t>(name_.cluster_id, 1),
                                        name_.layout, kFirstFeatureLevel);
        if (!formed.ok()) return formed;
    }
    MetaState meta;
    if (Status loaded = meta.load(*group.state); !loaded.ok()) return loaded;
    report_.users = meta.users()->user_count();
    report_.acl_lists = meta.rules()->size();
    storage::StateBatch batch;
    MetaCluster cluster = meta.cluster();
    cluster.next_node = std::max(cluster.next_node, reconciler_.highest_node().next());
    put(batch, StateKey(Family::Meta), cluster);
    for (auto [id, node] : meta.nodes()) {
        node.next_incarnation = std::max(node.next_incarnation, reconciler_.highest_start());
        put(batch, node_key(id), node);
    }
    if (Status written = group.state->write(batch); !written.ok()) return written;
    return seal_state(group, kImportTime);
}

Status Salvage::reconcile() {
    for (uint32_t shard = 0; shard < name_.layout.shards; ++shard) {
        if (Status repaired = repair_shard(ShardId(shard)); !repaired.ok()) return repaired;
    }
    // `wildcards` holds only routes, which write() rebuilds, so no copy of it is read.
    if (Status sealed = seal_state(groups_[kWildcardsGroup], kImportTime); !sealed.ok())
        return sealed;
    return repair_meta();
}

Status Salvage::write(const SalvageSink& sink) {
    const Error ended{ErrorCode::Stale, "the salvage was cancelled: its output cannot be written"};
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const BackupHead head{name_.cluster_id, name_.layout.shards, name_.layout.topic_hash_levels,
                          static_cast<uint64_t>(now / std::chrono::seconds(1)), options_.version};
    BackupWriter writer;
    if (!sink.report(report_) || !sink.bytes(writer.begin(head))) return ended;
    for (auto& [id, group] : groups_) {
        const Status routed =
            id == kMetaGroup ? Status() : reconciler_.write_routes(id, *group.state);
        if (!routed.ok()) return routed;
        for (SnapshotReader reader(*group.state); !reader.done();) {
            const Result<SharedBytes> bytes = reader.next(kSalvagePartBytes);
            if (!bytes.ok()) return bytes.error();
            if (!sink.bytes(writer.part({id, reader.done(), bytes->text()}))) return ended;
        }
        group = {};
    }
    return sink.bytes(writer.end()) ? Status() : Status(ended);
}

}  // namespace

Status salvage(const SalvageOptions& options, const SalvageSink& sink) {
    Salvage work(options);
    Status status = work.open();
    if (status.ok()) status = work.gather();
    if (status.ok()) status = work.reconcile();
    return status.ok() ? work.write(sink) : status;
}

}  // namespace quorate::cluster
