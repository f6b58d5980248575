#include "cluster/runtime/start_repair.h"

#include <algorithm>
#include <cerrno>
#include <future>
#include <system_error>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/node/address_cache.h"
#include "cluster/node/names.h"
#include "cluster/node/node_file.h"
#include "cluster/runtime/cluster_nodes.h"
#include "cluster/runtime/repair_grants.h"
#include "storage/damage/repair.h"
#include "storage/data_directory.h"
#include "storage/disk_watch.h"

namespace quorate::cluster {
namespace {

// This leaves the peer time for a survey and for a command to `meta`.
constexpr std::chrono::seconds kPeerGrantsWithin{8};

// A handler for a LinkHost that only sends requests, and ignores whatever arrives.
class NoStreams final : public link::LinkHandler {
  public:
    void on_up(const link::StreamId& /*stream*/) noexcept override {}
    void on_down(const link::StreamId& /*stream*/, LinkEnd /*end*/) noexcept override {}
    void on_batch(const link::StreamId& /*from*/, link::ReceivedBatch /*batch*/) noexcept override {
    }
    void on_question(const link::QuestionView& /*question*/,
                     link::AnswerDoor /*answer*/) noexcept override {}
};

// Asks a peer to obtain a grant for discarding this node's replicas of `groups`. Returns why that
// was refused, or "" if it is granted.
std::string ask_peers_for_grant(const ClusterOptions& options, const std::set<GroupId>& groups) {
    const std::string& directory = options.host.storage.data_dir;
    const auto record = NodeFile(directory).read();
    if (!record.ok() || !*record || !others_can_rebuild(options)) return "no other node has a copy";
    const BootstrapRecord& self = (*record)->bootstrap;
    GrantRepair grant{self.node, {}};
    for (const GroupId group : groups)
        grant.groups.push_back({group});
    std::string request;
    encode_meta_command(request, new_token(), grant);

    NoStreams handler;
    Metrics metrics;
    link::LinkOptions settings = link_options(options);
    settings.self = {link_cluster_id(self.cluster_id), self.node, Incarnation()};
    const auto links = link::LinkHost::start(settings, handler, metrics, *options.node.logger);
    if (!links.ok()) return links.error().message;
    std::vector<std::string> addresses = options.node.seeds;
    const AddressCache cache(directory);
    for (const auto& [node, address] : cache.addresses())
        addresses.push_back(address);
    std::erase(addresses, options.node.advertise);
    for (const std::string& address : addresses) {
        if (options.node.waiting && !options.node.waiting("a grant for its repair")) break;
        std::promise<Result<std::string>> answered;
        const Status asked = (*links)->ask(
            {address, kRepairQuestion, kPeerGrantsWithin}, request,
            [&answered](Result<std::string> reply) { answered.set_value(std::move(reply)); });
        if (!asked.ok()) continue;
        if (const Result<std::string> reply = answered.get_future().get()) return *reply;
    }
    return "no other node can check whether the cluster is safe without this one";
}

// Whether the snapshots of the lost replicas would fill the disk beside the original files.
bool lacks_room_for_rebuild(const GroupHostOptions& host) {
    const storage::StorageOptions& stores = host.storage;
    const storage::DiskUse use = storage::disk_use(stores.data_dir);
    const storage::DiskPlan plan =
        storage::plan_disk(use.bytes_total, stores.log_memtable_bytes, stores.state_memtable_bytes);
    const storage::DiskReading disk =
        storage::judge_disk(use, 0, host.disk_marks, plan, storage::DiskState::Ample);
    return std::cmp_less(disk.headroom, storage::damaged_copies_bytes(stores.data_dir));
}

// Otherwise each snapshot would fill the disk and be discarded. A grant shows that other nodes have
// the lost replicas, but says nothing of what an earlier repair has set aside. What stays here is
// left to the DamageWatch.
void make_room_for_rebuild(const ClusterOptions& options, const RepairOrder& order,
                           const std::set<GroupId>& lost, const Log& log) {
    const std::string& directory = options.host.storage.data_dir;
    if (lost.empty() || storage::damaged_copies(directory).size() != 1 ||
        !lacks_room_for_rebuild(options.host))
        return;
    const bool granted = order.read_errors_last || std::ranges::includes(order.granted, lost);
    if (!granted && !ask_peers_for_grant(options, lost).empty()) return;
    if (const Status deleted = storage::give_up_damaged_copies(directory); !deleted.ok()) {
        return log.warn({"damaged_files_kept", "cannot delete the damaged files"},
                        {{"error", deleted.error().message}});
    }
    log.info({"damaged_files_deleted",
              "the damaged files were deleted, because the rebuild needs their space"},
             {});
}

}  // namespace

bool others_can_rebuild(const ClusterOptions& options) {
    const std::string& directory = options.host.storage.data_dir;
    const auto read = NodeFile(directory).read();
    const std::optional<NodeRecord> record = read.ok() ? *read : std::nullopt;
    if (!options.node.clustered || !record || options.node.replication_factor < 3) return false;
    const BootstrapRecord& self = record->bootstrap;
    // Each of these shows that the cluster has had at least three nodes.
    return self.node > NodeId(2) || (self.accepted && self.accepted->members.size() > 2) ||
           AddressCache(directory).addresses().size() >= 2;
}

std::vector<GroupId> all_groups(const ShardLayout& layout) {
    std::vector<GroupId> groups{kMetaGroup, kWildcardsGroup};
    for (uint32_t shard = 0; shard < layout.shards; ++shard)
        groups.push_back(group_of(ShardId(shard)));
    return groups;
}

Status repair_data_directory(const ClusterOptions& options, const RepairOrder& order,
                             const Log& log) {
    const auto id = storage::read_cluster_id(options.host.storage.data_dir);
    const auto name = decode_disk_name(id.ok() ? id->value_or("") : "");
    if (!name) return {};
    storage::RepairRequest request{options.host.storage, all_groups(name->layout),
                                   order.read_errors_last || others_can_rebuild(options)};
    request.read_errors_are_damage = order.read_errors_last;
    request.suspects = order.suspects;
    request.may_install = [&](const storage::RepairReport& report) -> Status {
        if (!order.read_errors_last || std::ranges::includes(order.granted, report.lost)) return {};
        const std::string objection = ask_peers_for_grant(options, report.lost);
        if (objection.empty()) return {};
        // The text of EIO in the message makes the start try again: see storage::is_read_error.
        return Error{ErrorCode::Io,
                     fmt::format("reads keep failing ({}): {}; it is not repaired because {}",
                                 std::generic_category().message(EIO),
                                 fmt::join(report.damage, "; "), objection)};
    };
    const Result<storage::RepairReport> report = storage::repair_stores(request);
    if (!report.ok()) return report.error();
    if (report->damage.empty()) return {};
    log.warn({"storage_repaired",
              "damaged files were set aside; the replicas that needed them are rebuilt from other "
              "nodes"},
             {{"damage", fmt::format("{}", fmt::join(report->damage, "; "))},
              {"replicas", report->lost.size()},
              {"logs", report->lost_logs.size()},
              {"kept_in", report->kept_in}});
    make_room_for_rebuild(options, order, report->lost, log);
    if (options.repaired) options.repaired();
    return {};
}

}  // namespace quorate::cluster
