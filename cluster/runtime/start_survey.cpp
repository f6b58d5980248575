#include "cluster/runtime/start_survey.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <thread>
#include <utility>
#include <vector>

#include <pthread.h>
#include <unistd.h>

#include <fmt/format.h>

#include "cluster/backup/offline_replica.h"
#include "cluster/group/group_ids.h"
#include "cluster/group/group_reader.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/names.h"
#include "cluster/node/node_file.h"
#include "cluster/runtime/start_check.h"
#include "storage/damage/checksums.h"
#include "storage/files/durable_file.h"
#include "storage/keys.h"
#include "storage/overlay_state.h"
#include "storage/read_only_engine.h"

namespace quorate::cluster {
namespace {

constexpr std::size_t kDamagedGroupsShown = 3;

Status check_writable(const std::string& directory) {
    for (const char* name : {"", "/LOCK", "/log", "/state"}) {
        const std::string path = directory + name;
        if (::access(path.c_str(), R_OK | W_OK) != 0 && errno != ENOENT)
            return storage::system_error(path);
    }
    return {};
}

// Returns the last configuration in the log, or nothing if it cannot be read.
std::optional<raft::Configuration> last_configuration(const Result<storage::GroupLog>& log) {
    if (!log.ok() || !log->exists) return std::nullopt;
    return raft::decode_configuration(log->noted.empty() ? log->meta.configuration
                                                         : log->noted.back().data);
}

bool has_other_seeds(const NodeOptions& options) {
    return std::ranges::any_of(options.seeds,
                               [&options](const auto& seed) { return seed != options.advertise; });
}

class StartSurvey {
  public:
    StartSurvey(const ClusterOptions& options, storage::ReadOnlyEngine& engine,
                const ShardLayout& layout)
        : options_(options), engine_(engine), layout_(layout) {}

    // Returns why the start must be refused. `member` is the ID in the node file, or 0 without one.
    Status judge(NodeId member);
    Stake stake(NodeId member);
    // Requires: judge() has been called.
    [[nodiscard]] bool member_seed() const { return member_seed_; }

  private:
    // Applies the group's whole log in memory and calls `visit`, unless something is unreadable.
    void read_newest(GroupId id, const std::function<void(OfflineMachine&)>& visit);
    bool has_state_without_log(GroupId id);
    // Returns why a start would stop this replica, or "" if it is undamaged.
    std::string damage_of(GroupId id);
    Status check_only_replicas(const std::vector<GroupId>& groups);
    Status check_meta(const storage::GroupLog& log, NodeId member);
    [[nodiscard]] Error lost_node_file() const;

    const ClusterOptions& options_;
    storage::ReadOnlyEngine& engine_;
    const ShardLayout layout_;
    bool member_seed_ = false;
};

// A start would create an empty replica for such a group, and delete its state as a leftover.
bool StartSurvey::has_state_without_log(GroupId id) {
    const auto meta = engine_.log().meta(id);
    if (meta.ok() || meta.error().code != ErrorCode::NotFound) return false;
    const std::string prefix = storage::group_prefix(id);
    return engine_.state().cursor(prefix, storage::prefix_end(prefix))->valid();
}

std::string StartSurvey::damage_of(GroupId id) {
    if (has_state_without_log(id))
        return "the Raft log of the group is missing from the data directory";
    const SystemClock clock;
    OfflineMachine machine(id, layout_, options_.shard);
    GroupOptions group;
    group.id = id;
    group.self = replica_id(NodeId(1), kFoundingReplica);
    group.configuration = {{group.self}};
    const auto opened = Group::open(group, {engine_.log(), engine_.state(), clock}, machine);
    if (!opened.ok()) return opened.error().message;
    return (*opened)->health() == GroupHealth::Sound ? "" : (*opened)->failure();
}

Status StartSurvey::check_only_replicas(const std::vector<GroupId>& groups) {
    std::vector<std::string> damage(groups.size());
    std::atomic<std::size_t> next{0};
    const auto work = [&] {
        for (std::size_t at = next++; at < groups.size(); at = next++)
            damage[at] = damage_of(groups[at]);
    };
    std::vector<std::thread> helpers;
    while (helpers.size() + 1 < std::min<std::size_t>(options_.host.workers, groups.size()))
        helpers.emplace_back([&work] {
            ::pthread_setname_np(::pthread_self(), "start-survey");
            work();
        });
    work();
    for (std::thread& helper : helpers)
        helper.join();

    // A failed read is not damage. It is returned as Io, so that the start is tried again.
    for (const std::string& each : damage) {
        if (Error error{ErrorCode::Io, each}; storage::is_read_error(error)) return error;
    }
    std::string text;
    std::size_t count = 0;
    for (std::size_t at = 0; at < groups.size(); ++at) {
        if (!damage[at].empty() && ++count <= kDamagedGroupsShown)
            text += fmt::format("group {}: {}; ", groups[at].value(), damage[at]);
    }
    if (count == 0) return {};
    if (count > kDamagedGroupsShown) text += fmt::format("{} groups in all; ", count);
    return Error{ErrorCode::Corrupt,
                 "the data directory is damaged, and no other node can rebuild it: " + text +
                     "put back what is missing, restore a backup, or start with an empty data "
                     "directory"};
}

Error StartSurvey::lost_node_file() const {
    return Error{ErrorCode::Corrupt,
                 options_.host.storage.data_dir +
                     "/node is missing although the directory belongs to a member of a cluster; "
                     "put the file back, or start with an empty data directory to join as a new "
                     "node"};
}

// Predicts whether `meta` will refuse this start, from the committed entries of the local replica.
Status StartSurvey::check_meta(const storage::GroupLog& log, NodeId member) {
    const storage::StateView stored(engine_.state(),
                                    storage::state_prefix(kMetaGroup, log.meta.generation));
    storage::OverlayState state(&stored);
    OfflineMachine machine(kMetaGroup, layout_, options_.shard);
    const Result<EntryId> applied = last_entry_of(state);
    if (!applied.ok() || !machine.load(state, applied->index, {}).ok()) return {};
    // A node without a node file is the only voter, so all of its log will be committed.
    const LogIndex end = member == NodeId() ? log.last.index : log.hard_state.commit;
    replay_tail({engine_.log(), kMetaGroup, *applied, end}, machine, state)
        .stopped.ignore_because("the entries before it hold all the same");
    const MetaState& meta = machine.meta();
    member_seed_ = std::ranges::any_of(meta.nodes(), [this](const auto& each) {
        return std::ranges::count(options_.node.seeds, each.second.address) > 0;
    });
    if (member == NodeId() && meta.nodes().size() > 1) return lost_node_file();
    if (const MetaNode* self = meta.node(member); self != nullptr && self->state == NodeState::Gone)
        return node_was_removed(member);
    if (options_.node.feature_level >= meta.cluster().feature_level) return {};
    return node_is_too_old(options_.node.feature_level);
}

void StartSurvey::read_newest(GroupId id, const std::function<void(OfflineMachine&)>& visit) {
    const Result<storage::GroupLog> log = engine_.log().load(id);
    if (!log.ok() || !log->exists) return;
    const storage::StateView stored(engine_.state(),
                                    storage::state_prefix(id, log->meta.generation));
    storage::OverlayState state(&stored);
    OfflineMachine machine(id, layout_, options_.shard);
    const Result<EntryId> applied = last_entry_of(state);
    if (!applied.ok() || !machine.load(state, applied->index, {}).ok()) return;
    if (replay_tail({engine_.log(), id, *applied, log->last.index}, machine, state).stopped.ok())
        visit(machine);
}

Stake StartSurvey::stake(NodeId member) {
    Stake stake = Stake::Settled;
    const auto last = last_configuration(engine_.log().load(kMetaGroup));
    if (!has_other_seeds(options_.node) || !last || last->voters.size() > 1) return stake;
    read_newest(kMetaGroup, [&](const OfflineMachine& machine) {
        stake = stake_of(options_.node, machine.meta(), std::max(member, NodeId(1)));
    });
    for (uint32_t shard = 0; stake == Stake::Nothing && shard < layout_.shards; ++shard) {
        stake = Stake::Data;  // an unreadable shard counts as holding data
        read_newest(group_of(ShardId(shard)), [&stake](OfflineMachine& machine) {
            if (!holds_client_data(machine.shard().counts())) stake = Stake::Nothing;
        });
    }
    return stake;
}

Status StartSurvey::judge(NodeId member) {
    const Result<storage::GroupLog> log = engine_.log().load(kMetaGroup);
    const std::optional<raft::Configuration> last = last_configuration(log);
    const bool lone_voter =
        last && !last->joint() && last->voters == std::vector{log->meta.replica};
    if (member == NodeId() && last && !lone_voter) return lost_node_file();
    // A node that stopped soon after it became ready has not yet noted in its node file that it had
    // this replica, so only the remaining state shows the loss.
    if (member != NodeId() && has_state_without_log(kMetaGroup)) {
        return Error{ErrorCode::Corrupt,
                     fmt::format("the data directory belongs to node {}, but its replica of the "
                                 "meta group is missing: log/ is damaged or was deleted; start "
                                 "with an empty data directory to join as a new node",
                                 member.value())};
    }
    if (log.ok() && log->exists) {
        if (Status accepted = check_meta(*log, member); !accepted.ok()) return accepted;
    }
    // Only replicas that no other node can rebuild are loaded here. A member that seems alone but
    // has other seeds is not checked: its log may have been set back to before those nodes joined.
    const bool has_seeds = has_other_seeds(options_.node);
    const bool alone = lone_voter && last->learners.empty();
    if (member != NodeId() && (!lone_voter || (alone && has_seeds))) return {};
    std::vector<GroupId> groups{kMetaGroup};
    if (member == NodeId() || alone) {
        groups.push_back(kWildcardsGroup);
        for (uint32_t shard = 0; shard < layout_.shards; ++shard)
            groups.push_back(group_of(ShardId(shard)));
    }
    return check_only_replicas(groups);
}

}  // namespace

Stake stake_of(const NodeOptions& options, const MetaState& meta, NodeId self) {
    const bool has_others = std::ranges::any_of(meta.nodes(), [self](const auto& each) {
        return each.first != self && each.second.state != NodeState::Gone;
    });
    if (has_others || meta.node(self) == nullptr || !has_other_seeds(options))
        return Stake::Settled;
    // Its logins and the names of its password files are noted again in whichever cluster it joins.
    bool unused = meta.rules()->empty() && meta.connectors()->empty();
    meta.users()->scan("", [&unused](const UserTable::Entry& entry) {
        const bool of_line = entry.first.starts_with(kRemovedKeyPrefix) &&
                             entry.second.starts_with(kRemovedFromFile);
        unused = unused && (of_line || entry.first == kLoginsKey);
        return unused;
    });
    return unused ? Stake::Nothing : Stake::Data;
}

bool holds_client_data(const ShardCounts& counts) {
    return counts.durable_sessions > 0 || counts.retained > counts.retained_exempt ||
           counts.group_messages > 0 || counts.outbox > counts.events_pending;
}

Result<SurveyedDisk> survey_data_directory(const ClusterOptions& options) {
    storage::StorageOptions storage = options.host.storage;
    storage.log_sync_interval = options.host.sync_interval.count() > 0;
    auto opened = storage::ReadOnlyEngine::open(storage, storage::OnDamage::Refuse);
    if (!opened.ok() && opened.error().code != ErrorCode::NotFound) return opened.error();
    if (const Result<NodeId> fits = check_data_directory(options); !fits.ok()) return fits.error();
    if (!opened.ok() || (*opened)->cluster_id().empty()) {
        const bool may_be_sole = options.node.expect == 1 && has_other_seeds(options.node);
        return SurveyedDisk{std::nullopt, may_be_sole ? Stake::Nothing : Stake::Settled};
    }
    storage::ReadOnlyEngine& engine = **opened;
    if (Status writable = check_writable(storage.data_dir); !writable.ok()) return writable.error();

    const auto name = decode_disk_name(engine.cluster_id());
    if (!name) return Error{ErrorCode::Corrupt, "the cluster ID in the data directory is corrupt"};
    const auto record = NodeFile(storage.data_dir).read();
    if (!record.ok()) return record.error();
    const NodeId member = *record ? (*record)->bootstrap.node : NodeId();
    StartSurvey survey(options, engine, name->layout);
    if (Status sound = survey.judge(member); !sound.ok()) return sound.error();
    auto groups = groups_on_disk(engine.log());
    if (!groups.ok()) return groups.error();
    return SurveyedDisk{FoundDisk{engine.take_lock(), engine.cluster_id(), std::move(*groups)},
                        survey.stake(member), survey.member_seed()};
}

}  // namespace quorate::cluster
