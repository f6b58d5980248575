#include "cluster/runtime/damage_watch.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/node/address_cache.h"
#include "cluster/node/names.h"
#include "cluster/node/node_file.h"
#include "storage/damage/repair.h"
#include "storage/data_directory.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kRescanAfter{60};
// A store that cannot take writes any more does not wait longer for the other nodes.
constexpr std::chrono::seconds kUrgentWait{20};
// Nodes that find damage together take turns.
constexpr std::chrono::seconds kRepairTurn{2};

bool is_whole(const ClusterSummary& summary) {
    return !summary.stale && summary.moving == 0 && summary.leaderless == 0 &&
           std::ranges::none_of(summary.groups, &GroupSummary::under_replicated);
}

// This node's own rebuilds may be what the damage holds up.
bool others_are_whole(const ClusterSummary& summary) {
    const bool all_run = unreachable_nodes(summary).empty();
    return !summary.stale && summary.leaderless == 0 &&
           std::ranges::all_of(summary.groups, [&](const GroupSummary& group) {
               return (!group.moving && !group.under_replicated()) ||
                      (all_run && group.learners == std::vector{summary.self});
           });
}

bool has_spare_voters(const ClusterSummary& summary) {
    return std::ranges::all_of(summary.groups,
                               [](const GroupSummary& group) { return group.wanted.size() > 2; });
}

}  // namespace

bool others_can_rebuild(const ClusterOptions& options) {
    const std::string& directory = options.host.storage.data_dir;
    const auto read = NodeFile(directory).read();
    const std::optional<NodeRecord> record = read.ok() ? *read : std::nullopt;
    if (!options.node.clustered || !record || options.node.replication_factor < 3) return false;
    const BootstrapRecord& self = record->bootstrap;
    return self.node > NodeId(2) || (self.accepted && self.accepted->members.size() > 2) ||
           AddressCache(directory).addresses().size() >= 2;
}

Status repair_data_directory(const ClusterOptions& options, const Log& log) {
    const auto id = storage::read_cluster_id(options.host.storage.data_dir);
    const auto name = decode_disk_name(id.ok() ? id->value_or("") : "");
    if (!name) return {};
    storage::RepairRequest request{
        options.host.storage, {kMetaGroup, kWildcardsGroup}, others_can_rebuild(options)};
    for (uint32_t shard = 0; shard < name->layout.shards; ++shard)
        request.groups.push_back(group_of(ShardId(shard)));
    const Result<storage::RepairReport> report = storage::repair_stores(request);
    if (!report.ok()) return report.error();
    if (report->damage.empty()) return {};
    log.warn({"storage_repaired",
              "damaged files were set aside; the replicas that needed them are rebuilt from other "
              "nodes"},
             {{"damage", fmt::format("{}", fmt::join(report->damage, "; "))},
              {"replicas", report->lost.size()},
              {"kept_in", report->kept_in}});
    if (options.repaired) options.repaired();
    return {};
}

DamageWatch::DamageWatch(const ClusterOptions& options, GroupHost& host, const Log& log)
    : options_(options),
      host_(host),
      log_(log),
      has_copies_(!storage::damaged_copies(options.host.storage.data_dir).empty()),
      scrubber_(host.engine(),
                {options.host.storage.data_dir, options.scrub_rate, [this](const Error& error) {
                     log_.error({"storage_damaged", "a stored file is damaged"},
                                {{"error", error.message}});
                 }}) {}

uint64_t DamageWatch::failed_reads() const {
    const storage::StorageCounts& counts = host_.engine().counts();
    return counts.corrupt_records() + counts.errors(storage::StorageOp::Read);
}

bool DamageWatch::found_at_start() {
    explained_reads_ = failed_reads();
    if (explained_reads_ == 0 || options_.repair || !others_can_rebuild(options_)) return false;
    scrubber_.request();
    scrubber_.wait();
    awaits_repair_ = !scrubber_.state().damaged.empty();
    return awaits_repair_;
}

bool DamageWatch::repair_due(const std::function<ClusterSummary()>& summary,
                             std::chrono::nanoseconds now) {
    const auto lately = [now](const auto& time) { return time && now - *time < kRescanAfter; };
    const storage::ScrubState scrub = scrubber_.state();
    if (failed_reads() != explained_reads_ && !scrub.running && !lately(scanned_at_)) {
        explained_reads_ = failed_reads();
        scanned_at_ = now;
        if (scrub.damaged.empty()) scrubber_.request();
    }
    const uint64_t blocked = host_.engine().counts().blocked_compactions();
    if (std::exchange(blocked_compactions_, blocked) != blocked) blocked_at_ = now;
    // A node with the only copies serves what it can, until its store would stop taking writes.
    awaits_repair_ =
        lately(blocked_at_) ||
        (!scrub.damaged.empty() && others_can_rebuild(options_) && has_spare_voters(summary()));
    if (!awaits_repair_) {
        urgent_since_ = whole_since_ = std::nullopt;
        if (has_copies_) delete_copies(summary());
        return false;
    }
    const bool stuck = lately(blocked_at_) && (host_.engine().state().congested() ||
                                               host_.log_writer().pace().waiting > kRepairTurn);
    urgent_since_ = stuck ? std::optional(urgent_since_.value_or(now)) : std::nullopt;
    const ClusterSummary cluster = summary();
    whole_since_ =
        others_are_whole(cluster) ? std::optional(whole_since_.value_or(now)) : std::nullopt;
    const auto turn =
        kRepairTurn * std::ranges::count_if(cluster.nodes, [&cluster](const NodeSummary& each) {
            return each.node <= cluster.self && each.running != Incarnation();
        });
    return (whole_since_ && now - *whole_since_ >= turn) ||
           (urgent_since_ && now - *urgent_since_ >= kUrgentWait);
}

// Until every group is whole again, they may hold the last copy of something.
void DamageWatch::delete_copies(const ClusterSummary& summary) {
    const auto sound = [](const GroupReport& each) { return each.health == GroupHealth::Sound; };
    // A leader shows that a majority is sound, and the rebuild may need the space.
    const bool in_the_way = host_.disk_state() != storage::DiskState::Ample && !summary.stale &&
                            summary.leaderless == 0;
    // Twice: a replica is sound from the start of its rebuild, which this summary may not show.
    const bool was_sound = std::exchange(
        all_sound_,
        in_the_way || (is_whole(summary) && std::ranges::all_of(host_.reports(), sound)));
    if (!was_sound || !all_sound_) return;
    has_copies_ = false;
    if (const Status deleted = storage::delete_damaged_copies(options_.host.storage.data_dir);
        !deleted.ok()) {
        return log_.warn({"damaged_files_kept", "cannot delete the damaged files"},
                         {{"error", deleted.error().message}});
    }
    log_.info(
        {"storage_repair_completed", "the damaged files are no longer needed, and were deleted"},
        {});
}

}  // namespace quorate::cluster
