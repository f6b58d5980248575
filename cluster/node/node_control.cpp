#include "cluster/node/node_control.h"

#include <algorithm>
#include <latch>
#include <utility>

#include <pthread.h>

#include "cluster/control/placement.h"
#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::milliseconds kStartEvery{50};
constexpr std::chrono::seconds kStartFor{2};
// When all nodes start together, the level rises with the last start and needs no RaiseLevel.
constexpr std::chrono::seconds kRaiseLevelAfter{3};
constexpr std::chrono::seconds kSilenceMax{2};  // two election timeouts
constexpr const char* kAmongOlderNodes =
    "a majority of the nodes to run this release. Older ones are running, and this node has not "
    "seen the cluster at feature level 17, which a rolling upgrade needs. Either stop all nodes "
    "and "
    "start them with this release, or start this node with the release of the others and upgrade "
    "through 0.6.0; see docs/upgrading.md";

std::vector<link::Member> members_of(const Arrival& arrival) {
    std::vector<link::Member> out;
    const BootstrapRecord& record = arrival.record.bootstrap;
    if (record.accepted && record.accepted->cluster_id == record.cluster_id) {
        uint32_t number = 0;
        for (const Candidate& member : record.accepted->members)
            out.push_back({NodeId(++number), member.name, {member.address}});
    }
    if (!arrival.admitted) return out;
    for (const Admission::Member& member : arrival.admitted->members) {
        if (!member.address.empty()) out.push_back({member.node, member.name, {member.address}});
    }
    return out;
}

// The first start of the package's service fixes the layout before anybody has configured it.
void warn_of_other_layout(const ShardLayout& configured, const ShardLayout& used, const Log& log) {
    if (configured.shards == used.shards && configured.topic_hash_levels == used.topic_hash_levels)
        return;
    log.warn({"layout_ignored",
              "ignoring cluster.shards and cluster.topic_hash_levels, because the cluster was "
              "created with other values; only a new cluster can change them"},
             {{"shards", used.shards}, {"topic_hash_levels", used.topic_hash_levels}});
}

}  // namespace

NodeControl::NodeControl(NodeControlOptions options, GroupHost& host, link::LinkHost& links,
                         MetaRunner& meta, NodeControlHooks hooks, const Log& log)
    : options_(std::move(options)),
      host_(host),
      links_(links),
      meta_(meta),
      hooks_(std::move(hooks)),
      log_(log),
      file_(options_.data_dir),
      asker_(host, meta),
      start_token_(new_token()),
      view_(kSilenceMax) {
    meta_.watch([this](const MetaView&) { poke(); });
    meta_.set_answered([this](const MetaAnswer& answer) { asker_.answered(answer); });
    links_.when_ended([this](const link::Fencing& fencing) {
        const std::lock_guard lock(mutex_);
        ended_ = fencing;
        poked_ = true;
        changed_.notify_all();
    });
}

NodeControl::~NodeControl() {
    stop();
}

Result<Identity> NodeControl::enter() {
    auto record = read_record();
    if (!record.ok()) return record.error();
    BootstrapDriver::Options options;
    options.bootstrap = options_.bootstrap;
    options.has_meta = on_disk(kMetaGroup);
    if (options_.rejoins) options.settle = {};
    options.sole = options_.sole;
    options.member_seed = options_.member_seed;
    options.seed = options_.seed;
    options.feature_level = options_.feature_level;
    {
        const std::lock_guard lock(mutex_);
        driver_ = std::make_unique<BootstrapDriver>(std::move(options), file_, std::move(*record),
                                                    links_, log_);
        if (waiting_stopped_) driver_->stop();
    }
    driving_.store(driver_.get());
    auto arrived = driver_->run();
    if (!arrived.ok()) return arrived.error();
    arrival_ = std::move(*arrived);

    const BootstrapRecord& entered = arrival_.record.bootstrap;
    if (Status may = hooks_.may_enter ? hooks_.may_enter(entered) : Status(); !may.ok())
        return may.error();
    DiskName name{entered.cluster_id, options_.bootstrap.layout};
    if (arrival_.founding) {
        name.layout = arrival_.founding->layout;
    } else if (arrival_.admitted) {
        name.layout = arrival_.admitted->layout;
    } else if (const auto stored = decode_disk_name(host_.cluster_id())) {
        name.layout = stored->layout;
    }
    if (Status same = check_name(name); !same.ok()) return same.error();
    warn_of_other_layout(options_.bootstrap.layout, name.layout, log_);
    identity_ = Identity{entered.cluster_id, entered.node, name.layout};
    LogMessage entry{"cluster_resuming", "node is resuming its cluster membership"};
    if (arrival_.admitted) entry = {"cluster_joining", "node is joining an existing cluster"};
    if (arrival_.founding) entry = {"cluster_founding", "node is founding a new cluster"};
    log_.info(entry, {{"cluster", link_cluster_id(entered.cluster_id)},
                      {"node", entered.node.value()},
                      {"founds", arrival_.founding.has_value()},
                      {"joins", arrival_.admitted.has_value()}});
    // Early, or others would be refused while the groups are opened.
    {
        const std::lock_guard lock(mutex_);
        gate_ = LevelGate(file_.level(), !arrival_.record.founded && !arrival_.founding);
        introduce_self();
    }
    set_members(members_of(arrival_));
    if (Status taken = take_disk(name); !taken.ok()) return taken.error();
    return identity_;
}

// A data directory of a process that ran alone is that of node 1 of a cluster of its own.
Result<std::optional<NodeRecord>> NodeControl::read_record() {
    auto record = file_.read();
    if (!record.ok() || *record || !on_disk(kMetaGroup)) return record;
    const auto name = decode_disk_name(host_.cluster_id());
    if (!name) {
        return Error{ErrorCode::Corrupt, "the cluster ID in the data directory is corrupt"};
    }
    NodeRecord alone;
    alone.bootstrap.candidate = new_token();
    alone.bootstrap.cluster_id = name->cluster_id != 0 ? name->cluster_id : 1;
    alone.bootstrap.node = NodeId(1);
    alone.founded = true;
    converts_ = true;
    return std::optional(std::move(alone));
}

// Only now is a directory with data changed: until here its seeds could have refused it.
Status NodeControl::take_disk(const DiskName& name) {
    if (Status opened = host_.open_stores(); !opened.ok()) return opened;
    if (host_.cluster_id().empty()) return host_.engine().set_cluster_id(encode(name));
    if (!converts_) return {};
    if (Status written = file_.write(arrival_.record); !written.ok()) return written;
    log_.info({"standalone_converted", "standalone node is becoming the first member of a cluster"},
              {{"cluster", link_cluster_id(name.cluster_id)}});
    return {};
}

Status NodeControl::check_name(const DiskName& name) const {
    const std::string& stored = host_.cluster_id();
    if (stored.empty()) return {};
    const auto known = decode_disk_name(stored);
    const bool same = known && (known->cluster_id == name.cluster_id || known->cluster_id == 0) &&
                      known->layout.shards == name.layout.shards &&
                      known->layout.topic_hash_levels == name.layout.topic_hash_levels;
    if (same) return {};
    return Error{ErrorCode::Corrupt, "the data directory holds data of cluster " + stored +
                                         ", but this node belongs to cluster " + encode(name) +
                                         "; start with an empty data directory"};
}

bool NodeControl::on_disk(GroupId group) const {
    return std::ranges::any_of(host_.on_disk(),
                               [group](const DiskGroup& each) { return each.id == group; });
}

Status NodeControl::add_group(GroupId group, ReplicaId self,
                              const raft::Configuration& configuration) {
    StateMachine* machine = hooks_.groups.machine(group);
    if (machine == nullptr) {
        return Error{ErrorCode::Corrupt, "the data directory holds Raft group " +
                                             std::to_string(group.value()) +
                                             ", which does not exist in this cluster"};
    }
    GroupOptions options = options_.group;
    options.set_group(group);
    options.self = self;
    options.configuration = configuration;
    return host_.add_group(options, *machine);
}

Status NodeControl::add_groups() {
    const NodeId self = identity_.node;
    const ReplicaId first = replica_id(self, kFoundingReplica);
    for (const DiskGroup& each : host_.on_disk()) {
        // Who it is and who takes part is on the disk too.
        if (Status added = add_group(each.id, first, {{first}}); !added.ok()) return added;
    }
    if (arrival_.founding) {
        const Proposal& founding = *arrival_.founding;
        const auto founders = static_cast<uint32_t>(founding.members.size());
        for (const FoundingGroup& each :
             founding_groups(founders, founding.replication_factor, founding.layout.shards)) {
            raft::Configuration configuration;
            for (const NodeId node : each.voters)
                configuration.voters.push_back(replica_id(node, kFoundingReplica));
            for (const NodeId node : each.learners)
                configuration.learners.push_back(replica_id(node, kFoundingReplica));
            std::ranges::sort(configuration.voters);
            std::ranges::sort(configuration.learners);
            if (!configuration.contains(first) || on_disk(each.group)) continue;
            if (Status added = add_group(each.group, first, configuration); !added.ok()) {
                return added;
            }
        }
    }
    form_what_it_founded(arrival_.record);
    if (!arrival_.admitted || on_disk(kMetaGroup)) return {};
    return add_group(kMetaGroup, arrival_.admitted->replica, arrival_.admitted->configuration);
}

void NodeControl::form_what_it_founded(const NodeRecord& record) {
    FormCluster form;
    form.cluster_id = identity_.cluster_id;
    const auto& accepted = record.bootstrap.accepted;
    if (!accepted || accepted->cluster_id != identity_.cluster_id) return;
    form.layout = accepted->layout;
    form.replication_factor = accepted->replication_factor;
    for (const Candidate& member : accepted->members)
        form.nodes.push_back({member.name, member.address});
    form.groups =
        founding_groups(static_cast<uint32_t>(accepted->members.size()),
                        accepted->replication_factor, accepted->layout.shards, host_.workers());
    meta_.set_formation(form);
}

void NodeControl::introduce_self() {
    links_.become({link_cluster_id(identity_.cluster_id), identity_.node,
                   Incarnation(incarnation_.load()), gate_.link_version_min()});
}

Result<Incarnation> NodeControl::start_incarnation() {
    elsewhere_ = options_.bootstrap.seeds;
    for (const link::Member& member : members_) {
        if (member.node != identity_.node && !member.addresses.empty())
            elsewhere_.push_back(member.addresses.front());
    }
    if (meta_.view().state->node(identity_.node) == nullptr) {
        for (const auto& [node, address] : address_cache_.addresses())
            elsewhere_.push_back(address);
    }
    std::erase(elsewhere_, options_.bootstrap.address);
    asker_.connect(links_, identity_.node, elsewhere_);
    keeper_ = std::make_unique<CopyKeeper>(
        CopyKeeper::Context{host_, asker_,
                            GroupHooks{hooks_.groups.machine,
                                       [this](GroupId id, Group* group) { group_here(id, group); }},
                            options_.group, identity_.node, [this] { poke(); }, hooks_.ask_grants},
        log_);
    tell_of_groups();
    // Not always the same first, who may be dead.
    asked_standing_ = options_.seed % 1024;
    serving_.store(true);
    thread_ = std::thread([this] {
        ::pthread_setname_np(::pthread_self(), "node-control");
        run();
    });
    poke();

    const StartNode start{identity_.node, options_.bootstrap.address, options_.feature_level};
    for (;;) {
        const auto answer = asker_.ask_and_wait(start_token_, start, kStartFor);
        if (answer.ok() && answer->code == MetaCode::Applied) {
            const std::lock_guard lock(mutex_);
            incarnation_.store(answer->incarnation.value());
            introduce_self();
            poked_ = true;
            changed_.notify_all();
            return answer->incarnation;
        }
        if (answer.ok() && answer->code == MetaCode::Gone) return node_was_removed(identity_.node);
        if (answer.ok() && answer->code == MetaCode::TooOld)
            return node_is_too_old(options_.feature_level);
        if (answer.ok() && answer->code == MetaCode::NotFound) return unknown_to_cluster();
        if (answer.ok() && answer->code != MetaCode::NotFormed) {
            return Error{ErrorCode::Unavailable,
                         std::string("the meta group refused to start this node: ") +
                             to_string(answer->code)};
        }
        wait_on("a leader of the meta group, which needs a quorum of its voters");
        std::unique_lock lock(mutex_);
        changed_.wait_for(lock, kStartEvery, [this] { return waiting_stopped_ || left_; });
        if (left_) return node_was_removed(identity_.node);
        if (unknown_) return unknown_to_cluster();
        if (waiting_stopped_) {
            return Error{ErrorCode::Unavailable,
                         "the node was stopped while waiting for a leader of the meta group"};
        }
    }
}

Status NodeControl::await_floor() {
    const Time raise_at = clock_.now() + kRaiseLevelAfter;
    for (;;) {
        std::unique_lock lock(mutex_);
        changed_.wait_for(lock, kStartEvery,
                          [this] { return gate_.may_serve() || waiting_stopped_ || left_; });
        if (gate_.may_serve()) {
            waits_for_.clear();
            return {};
        }
        if (left_) return node_was_removed(identity_.node);
        if (waiting_stopped_)
            return Error{ErrorCode::Unavailable, "the node was stopped while waiting for others"};
        const bool cut_off_from_old_nodes = gate_.link_version_min() == link::kVersionMax;
        lock.unlock();
        wait_on("the cluster's metadata, and a majority of its nodes to start");
        if (cut_off_from_old_nodes && clock_.now() >= raise_at)
            host_.worker_of(kMetaGroup).post_reserved([this] {
                meta_.raise_level(links_.met_other_version());
            });
    }
}

// As when the other nodes were set back to a time before it joined.
Error NodeControl::unknown_to_cluster() const {
    return Error{ErrorCode::Corrupt,
                 "node " + std::to_string(identity_.node.value()) +
                     " cannot rejoin because the cluster has no record of it; start with an empty "
                     "data directory to join as a new node"};
}

void NodeControl::tell_of_groups() {
    const std::vector<GroupReport> reports = host_.reports();
    std::latch told(static_cast<std::ptrdiff_t>(reports.size()));
    for (const GroupReport& report : reports) {
        host_.worker_of(report.id).post_reserved([this, id = report.id, &told] {
            if (Group* group = host_.group(id)) group_here(id, group);
            told.count_down();
        });
    }
    told.wait();
    host_.worker_of(kMetaGroup).post_reserved([this] { watch_contact(); });
}

void NodeControl::group_here(GroupId id, Group* group) {
    if (id == kMetaGroup && group != nullptr) meta_.begin(host_.worker_of(id), *group, true);
    if (id == kMetaGroup && group == nullptr) meta_.end();
    hooks_.groups.here(id, group);
}

void NodeControl::watch_contact() {
    const Group* group = meta_.group();
    // A learner never gives its leader up, but its lease runs out; a voter gives it up when it has
    // not heard of it, or of a majority.
    const bool led = group != nullptr && group->leader().value() != 0;
    const bool votes = led && group->configuration().votes(group->self());
    const bool leased = hooks_.meta_lease ? hooks_.meta_lease().valid : led;
    if (leased || votes) {
        const std::lock_guard lock(mutex_);
        view_.contact(clock_.now());
    }
    host_.worker_of(kMetaGroup).runner().at_next_tick([this] { watch_contact(); });
}

void NodeControl::stop_waiting() {
    const std::lock_guard lock(mutex_);
    waiting_stopped_ = true;
    if (driver_ != nullptr) driver_->stop();
    changed_.notify_all();
}

void NodeControl::stop() {
    stop_waiting();
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
        changed_.notify_all();
    }
    if (!thread_.joinable()) return;
    thread_.join();
    cache_at_ = {};
    cache_addresses();
}

void NodeControl::poke() {
    const std::lock_guard lock(mutex_);
    poked_ = true;
    changed_.notify_all();
}

void NodeControl::wait_on(const char* what) {
    const std::lock_guard lock(mutex_);
    if (!gate_.may_serve() && links_.met_other_version()) what = kAmongOlderNodes;
    if (waits_for_ == what) return;
    waits_for_ = what;
    log_.info({"startup_waiting", "startup is waiting"}, {{"for", waits_for_}});
}

std::string NodeControl::waits_for() const {
    const std::lock_guard lock(mutex_);
    if (incarnation_.load() != 0 || driver_ == nullptr) return waits_for_;
    const std::string earlier = driver_->waits_for();
    return earlier.empty() ? waits_for_ : earlier;
}

NodeStanding NodeControl::standing() const {
    TableView always;
    always.valid = true;
    const TableView meta = hooks_.meta_lease ? hooks_.meta_lease() : always;
    const TableView wildcards = hooks_.wildcards_lease ? hooks_.wildcards_lease() : always;
    const std::lock_guard lock(mutex_);
    if (fenced_) return NodeStanding::Fenced;
    return view_.at(clock_.now(), meta, wildcards);
}

}  // namespace quorate::cluster
