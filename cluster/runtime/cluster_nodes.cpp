#include "cluster/runtime/cluster_nodes.h"

#include <algorithm>
#include <array>
#include <future>
#include <latch>
#include <mutex>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/meta/meta_anew.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/replacing.h"
#include "cluster/runtime/repair_grants.h"
#include "cluster/runtime/start_survey.h"
#include "cluster/steward/lease_items.h"
#include "proto/base/assert.h"
#include "proto/base/log_names.h"
#include "proto/base/periodic_thread.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kReportFor{5};
constexpr std::chrono::seconds kLeaveFor{3};
constexpr std::chrono::seconds kFormingFor{60};
// After that time the others have noticed the closed links anyway.
constexpr std::chrono::milliseconds kFarewellFor{1500};
constexpr std::chrono::milliseconds kLeavePoll{20};
constexpr std::chrono::milliseconds kPeerPoll{50};
constexpr std::chrono::seconds kOrderFor{5};
constexpr std::chrono::seconds kAnswerFor{5};
constexpr std::chrono::seconds kLeadsAnswerFor{1};
constexpr std::chrono::seconds kRemindEveryMax{60};
// Five pings, and three announcements of a leader.
constexpr std::chrono::milliseconds kUnreachableAfter{2500};
constexpr std::chrono::seconds kLeaderlessAfter{3};
// Between nodes; the lower numbers are those of cluster/backup/state_cuts.h and before.
constexpr link::QuestionKind kBrokerQuestion{6};

BootstrapOptions bootstrap_of(const ClusterOptions& options) {
    BootstrapOptions out;
    out.name = options.node.name;
    out.address = options.node.advertise;
    out.seeds = options.node.seeds;
    out.expect = options.node.expect;
    out.abandoned = options.node.abandoned;
    out.layout = options.layout;
    out.replication_factor = options.node.replication_factor;
    return out;
}

// Tells, while its owner is blocked, what that waits for, and ends the wait when told so.
class Companion {
  public:
    using GoOn = std::function<bool(const std::string& waits_for)>;

    Companion(const GoOn& go_on, std::function<std::string()> waits_for,
              std::function<void()> stop) {
        if (!go_on) return;
        thread_.start(kLook,
                      [&go_on, waits_for = std::move(waits_for),
                       stop = std::move(stop)]() -> PeriodicThread::Next {
                          if (go_on(waits_for())) return kLook;
                          stop();
                          return std::nullopt;
                      });
    }

  private:
    static constexpr std::chrono::milliseconds kLook{100};
    PeriodicThread thread_{"start-watch"};
};

}  // namespace

ClusterNodes::ClusterNodes(const ClusterOptions& options, const Log& log, Stake stake,
                           bool member_seed, std::function<bool()> shards_hold_data)
    : options_(options),
      log_(log.as("node")),
      stake_at_start_(stake),
      member_seed_(member_seed),
      shards_hold_data_(std::move(shards_hold_data)),
      group_post_(node_of),
      meta_(log.as("meta"), {.workers = options.host.workers}),
      office_({leaders_, peers_, group_post_,
               [this](NodeId from, std::string item) { lease_arrived(from, std::move(item)); },
               [this](const link::QuestionView& question, link::AnswerDoor door) {
                   on_question(question, std::move(door));
               },
               &log_, options.node.free_memory, &clock_,
               [this](NodeId from, std::string_view item) {
                   return heard_of_spare_capacity(item) ||
                          disk_judge_.heard(clock_.now(), from, item);
               }}) {
    group_post_.set_running([this] { return running(); });
    meta_.set_leadership(
        [this](Term term) {
            if (meta_lease_ != nullptr && meta_.group() != nullptr)
                meta_lease_->lead(term, meta_.group()->term_start());
        },
        [this] {
            if (meta_lease_ != nullptr) meta_lease_->follow();
        });
    meta_.set_falls_back([this] {
        if (meta_lease_ != nullptr) meta_lease_->lost();
    });
    // A leader that was stopped for a while has no lease of its own, and nothing to say of others
    // before a quorum has confirmed it.
    meta_.set_reports([this] {
        if (!meta_lease_->valid(clock_.now())) return std::vector<TableGranter::Report>();
        return meta_lease_->report();
    });
    meta_.set_contacts([this](NodeId node, Incarnation incarnation) {
        return links_ != nullptr ? links_->contact(node, incarnation) : std::nullopt;
    });
    meta_.set_small_probe([this](GroupId group) { return stewards_.at(group)->is_small(); });
    meta_.watch([this](const MetaView& view) {
        peers_.learn_feature_level(view.state->cluster().feature_level);
        for (const auto& [id, node] : view.state->nodes())
            log_.names().set_node(id, node.name);
        if (meta_lease_ != nullptr) meta_lease_->committed(view.applied);
    });
    meta_.answer_when_made(
        [this](LogIndex index) {
            if (meta_lease_ != nullptr) meta_lease_->shown(index);
        },
        options.rights_changed);
}

ClusterNodes::~ClusterNodes() {
    stop();
}

link::LinkOptions link_options(const ClusterOptions& options) {
    const NodeOptions& node = options.node;
    link::LinkOptions links;
    links.listen = node.listen;
    links.advertise = node.advertise;
    if (node.tls) links.tls = link::LinkTlsFiles{node.tls->cert, node.tls->key, node.tls->ca};
    links.allow_plaintext = node.allow_plaintext;
    links.seed = options.seed;
    links.threads = node.link_threads;
    links.pace = node.write_pace;
    links.cadence = options.host.cadence;
    return links;
}

Status ClusterNodes::open_links() {
    Metrics* metrics = options_.host.metrics;
    if (metrics == nullptr) {
        own_metrics_ = std::make_unique<Metrics>();
        metrics = own_metrics_.get();
    }
    auto started =
        link::LinkHost::start(link_options(options_), office_, *metrics, *options_.node.logger);
    if (!started.ok()) {
        // Not the disk's: the address is in use, or none of this machine.
        const bool taken = started.error().code == ErrorCode::Io;
        return Error{taken ? ErrorCode::Unavailable : started.error().code,
                     started.error().message};
    }
    links_ = std::move(started).value();
    return {};
}

Result<ShardLayout> ClusterNodes::enter(GroupHost& host, Machine machine, Here here) {
    host_ = &host;
    began_empty_ = host.cluster_id().empty();
    machine_ = std::move(machine);
    here_ = std::move(here);
    if (Status opened = open_links(); !opened.ok()) return opened.error();
    NodeControlOptions control;
    control.data_dir = options_.host.storage.data_dir;
    control.bootstrap = bootstrap_of(options_);
    control.group.seed = options_.seed;
    control.group.hand_over_rounds = 0;
    control.group.cold_start_ticks = GroupOptions::kColdStartTicks;
    control.group.log_memory_bytes = std::min<uint64_t>(
        control.group.log_memory_bytes, options_.log_cache_bytes / options_.layout.shards);
    control.seed = options_.seed;
    control.feature_level = options_.node.feature_level;
    if (const auto& tls = options_.node.tls) control.tls = {tls->cert, tls->key, tls->ca};
    control.zone = options_.node.zone;
    control.rejoins = options_.node.rejoins;
    control.sole = stake_at_start_ != Stake::Settled && !host.cluster_id().empty();
    control.member_seed = member_seed_;
    NodeControlHooks hooks;
    hooks.may_enter = [this](const BootstrapRecord& self) { return check_seeds(self); };
    hooks.groups.machine = [this](GroupId id) { return id == kMetaGroup ? &meta_ : machine_(id); };
    hooks.groups.here = [this](GroupId id, Group* group) { group_here(id, group); };
    hooks.ask_grants = [this](const std::set<GroupId>& lost) { grants_.load()->set_lost(lost); };
    hooks.peers = [this](const std::vector<PeerState>& peers) { peers_changed(peers); };
    hooks.speakers = [this](const std::vector<ReplicaId>& replicas) {
        host_->worker_of(kMetaGroup).post_reserved([this, replicas] {
            stewards_.at(kMetaGroup)->introduce(replicas);
        });
    };
    hooks.fenced = [this](const link::Fencing& fencing) {
        // Of its own wish while it leaves.
        if (!leaving_.load() && options_.node.fenced) options_.node.fenced(fencing);
    };
    hooks.left = [this](const std::string&) { left_.store(true); };
    hooks.cannot_rejoin = options_.node.cannot_rejoin;
    hooks.meta_lease = [this] { return view_of(meta_lease_.get()); };
    hooks.wildcards_lease = [this] { return view_of(wildcards_lease_.get()); };
    control_ = std::make_unique<NodeControl>(std::move(control), host, *links_, meta_,
                                             std::move(hooks), log_);
    answers_.store(control_.get(), std::memory_order_release);
    const Companion companion(
        options_.node.waiting, [this] { return note_waiting(); }, [this] { stop_waiting(); });
    const auto identity = control_->enter();
    if (!identity.ok()) return identity.error();
    make_leases(identity->node);
    make_stewards(identity->layout);
    others_.emplace(OtherNodes{identity->node, leaders_, office_, peers_, *this, clock_});
    return identity->layout;
}

Precedence ClusterNodes::precedence() const {
    const Incarnation self = incarnation_.load();
    if (self == Incarnation() || stake_at_start_ == Stake::Settled)
        return {stake_at_start_, self != Incarnation()};
    if (awaits_first_peer()) return {.stake = stake_at_start_, .serving = false, .waiting = true};
    const Stake shards = shards_hold_data_() ? Stake::Data : stake_at_start_;
    return {std::max(shards, stake_of(options_.node, *meta_.view().state, node_of(self))), true};
}

Status ClusterNodes::check_seeds(const BootstrapRecord& self) {
    if (stake_at_start_ == Stake::Settled) return {};
    SeedWatch& watch =
        seed_watch_.emplace(*links_, bootstrap_of(options_), self, [this] { return precedence(); });
    if (host_->cluster_id().empty()) return {};  // a new node has just heard its seeds
    // A sole member rejoins because it has found that it must yield.
    const bool again = options_.node.rejoins;
    const auto rival = watch.look(again);
    if (!rival || !(rival->outranks || again)) return {};
    if (stake_at_start_ == Stake::Nothing) seed_to_join_ = rival->address;
    return Error{ErrorCode::Corrupt,
                 rival->what +
                     ". This node has run alone and holds data of its own, which cannot be merged; "
                     "nothing was deleted. To join that cluster, move " +
                     options_.host.storage.data_dir +
                     " away. To go on alone, remove that seed from cluster.seeds"};
}

void ClusterNodes::make_leases(NodeId self) {
    const auto send = [this](NodeId to, const std::string& item) {
        // It leaves with the worker's turn. A lost one is asked for again.
        (void)links_->gather({to, TrafficClass::Consensus}, as_bytes(item));
    };
    meta_lease_ = std::make_unique<TableLease>(kMetaGroup, self, clock_, send);
    meta_lease_->on_made = [this](LogIndex index) { meta_.made(index); };
    wildcards_lease_ = std::make_unique<TableLease>(kWildcardsGroup, self, clock_, send);
    leases_open_.store(true, std::memory_order_release);
}

void ClusterNodes::make_stewards(const ShardLayout& layout) {
    const auto tell = [this](const MetaCommandBody& command) { report(command); };
    const auto add = [&](GroupId group, TableLease* lease) {
        stewards_[group] =
            std::make_unique<GroupSteward>(group, clock_, log_.as("steward"), tell, lease);
    };
    add(kMetaGroup, meta_lease_.get());
    add(kWildcardsGroup, wildcards_lease_.get());
    for (uint32_t shard = 0; shard < layout.shards; ++shard) {
        const GroupId group = group_of(ShardId(shard));
        add(group, nullptr);
        stewards_[group]->set_broadcast_probe([this, group] {
            const auto* runner = dynamic_cast<const GroupRunnerBase*>(machine_(group));
            return runner != nullptr && runner->broadcasts();
        });
    }
}

void ClusterNodes::report(const MetaCommandBody& command) {
    control_->asker().ask(command, kReportFor, [this](const Result<MetaAnswer>& answer) {
        if (!answer.ok())
            log_.debug({"meta_report_failed", "report to the meta group failed"},
                       {{"error", answer.error().message}});
    });
}

void ClusterNodes::group_here(GroupId id, Group* group) {
    if (const auto found = stewards_.find(id); found != stewards_.end())
        found->second->set_group(group);
    if (id == kMetaGroup) {
        meta_lease_->set_group(group);
        if (group != nullptr && group->leading())
            meta_lease_->lead(group->term(), group->term_start());
        return;
    }
    if (id == kWildcardsGroup) wildcards_lease_->set_group(group);
    here_(id, group);
}

Result<Incarnation> ClusterNodes::join(Exchange& exchange, Directory& /*directory*/) {
    group_post_.connect(*links_, *host_);
    office_.connect(*links_);
    const Companion companion(
        options_.node.waiting, [this] { return note_waiting(); }, [this] { stop_waiting(); });
    const auto incarnation = control_->start_incarnation();
    if (!incarnation.ok()) return incarnation.error();
    founding_.store(*incarnation == make_incarnation(others_->self, 1));
    has_founded_.store(founding_.load());
    out_of_touch_at_.store(clock_.now());
    exchange_ = &exchange;
    const auto begin = [&](GroupId group, TableLease& lease) {
        host_->worker_of(group).post_reserved([&lease, self = *incarnation] { lease.begin(self); });
    };
    begin(kMetaGroup, *meta_lease_);
    begin(kWildcardsGroup, *wildcards_lease_);
    for (uint32_t worker = 0; worker < host_->workers(); ++worker) {
        const WorkerId id(static_cast<uint16_t>(worker));
        host_->worker(id).post_reserved([this, id] { tick(id, 0); });
    }
    // The leases run meanwhile, or a newcomer with much to catch up on would be marked down.
    if (Status raised = control_->await_floor(); !raised.ok()) return raised.error();
    incarnation_.store(*incarnation);
    if (seed_watch_ && options_.node.fenced) {
        // The next start decides, when no client can add data any more.
        seed_watch_->start([this](const SeedWatch::Rival& rival) {
            if (!leaving_.load()) options_.node.fenced({rival.what});
            wait_ended_.store(true);
        });
    }
    ingress_ = std::make_unique<Ingress>(exchange, options_.layout, *incarnation);
    office_.open(*ingress_);
    // The other nodes may be in the same position behind a blocked link. What each of them
    // acknowledged could not be merged.
    while (awaits_first_peer()) {
        if (wait_ended_.load())
            return Error{ErrorCode::Unavailable, "the node was stopped while waiting for a peer"};
        std::this_thread::sleep_for(kPeerPoll);
    }
    return *incarnation;
}

bool ClusterNodes::awaits_first_peer() const {
    if (incarnation_.load() == Incarnation() || !has_only_run_alone(*meta_.view().state))
        return false;
    // Seeds say as much as the option, whose default is 1: with an empty data directory, this node
    // would not have formed a cluster without them. One that has just formed it has heard them all.
    return options_.node.expect > 1 ||
           (seed_watch_ && !seed_watch_->only_self() && !has_founded_.load());
}

void ClusterNodes::judge_disk(const NodeCondition& condition) {
    const bool was_slow = disk_is_slow();
    const DiskJudge::Step step =
        disk_judge_.tick(clock_.now(), host_->log_writer().pace(), condition.heard_peers);
    if (step.probe && host_->disk_watch().last_state() != storage::DiskState::Stop)
        host_->log_writer().submit({});
    for (std::size_t i = 0; !step.report.empty() && i < condition.heard_peers.size(); ++i)
        (void)links_->gather({condition.heard_peers[i], TrafficClass::Consensus},
                             as_bytes(step.report));
    if (was_slow == disk_is_slow()) return;
    if (was_slow)
        return log_.info(
            {"disk_speed_recovered", "the disk is as fast as those of the other nodes again"}, {});
    log_.warn(
        {"disk_slow",
         "the disk is much slower than those of the other nodes; handing over all leaderships"},
        {{"sync_ms", disk_verdict().own / std::chrono::milliseconds(1)}});
}

void ClusterNodes::tell_of_spare_capacity(const NodeCondition& condition) {
    const Metrics* metrics = options_.host.metrics;
    const Cadence* cadence = options_.host.cadence;
    if (metrics == nullptr || cadence == nullptr) return;
    const bool lingers = options_.host.linger.count() > 0 && cadence->lingers();
    if (!spare_capacity_.tick(clock_.now(), metrics->total(Metric::RaftCommands), lingers)) return;
    for (const NodeId peer : condition.heard_peers)
        (void)links_->defer({peer, TrafficClass::Consensus}, as_bytes(SpareCapacity::kItem));
}

bool ClusterNodes::heard_of_spare_capacity(std::string_view item) const {
    if (item != SpareCapacity::kItem) return false;
    if (Cadence* cadence = options_.host.cadence)
        cadence->suspend(clock_.now() + SpareCapacity::kHolds);
    return true;
}

// A new incarnation has new lanes and routes, and its clients attach again.
void ClusterNodes::watch_rollback() {
    if (exchange_ == nullptr || exchange_->rolled_back() == GroupId()) return;
    const GroupId group = std::exchange(exchange_, nullptr)->rolled_back();
    log_.error({"group_rolled_back",
                "a Raft group has lost committed entries, because a disk lost synced writes"},
               {{"group", group.value()}});
    if (!leaving_.load() && options_.node.fenced)
        options_.node.fenced({group_display_name(group) + " has lost commands of this node"});
}

std::string ClusterNodes::impairment() const {
    // A fail-over takes several writes in a row.
    constexpr std::chrono::milliseconds kUsualWriteMax{100};
    constexpr std::chrono::milliseconds kProbeLimit{500};
    const NodeCondition now = condition();
    if (!now.silent_peers.empty())
        return "it has no contact with node " + std::to_string(now.silent_peers.front().value());
    if (standing() != NodeStanding::Serving) return not_ready();
    // style-exempt(shared_ptr): the write may end when nobody waits any more.
    const auto written = std::make_shared<std::promise<void>>();
    const std::future<void> done = written->get_future();
    host_->log_writer().submit({{}, Task([written] { written->set_value(); })});
    const bool slow = done.wait_for(kProbeLimit) != std::future_status::ready ||
                      disk_verdict().own > kUsualWriteMax;
    return slow ? "its disk is too slow" : "";
}

void ClusterNodes::tick(WorkerId worker, uint32_t count) {
    const MetaView meta = meta_.view();
    const NodeCondition condition = this->condition();
    group_post_.suspend_grace(std::ranges::any_of(peers_.all(), [this](const auto& entry) {
        const auto contact = links_->contact(entry.first, entry.second.running);
        return entry.second.running != Incarnation() && contact && !contact->connected;
    }));
    for (auto& [group, steward] : stewards_) {
        if (host_->worker_of(group).id() != worker) continue;
        steward->judge(condition);
        steward->tick(*meta.state, meta.applied);
    }
    const bool renew = count % TableLease::kRenewTicks == 0;
    if (host_->worker_of(kWildcardsGroup).id() == worker) wildcards_lease_->tick(renew);
    if (host_->worker_of(kMetaGroup).id() == worker) {
        meta_lease_->tick(renew);
        const Group* group = host_->group(kMetaGroup);
        meta_leader_.store(group != nullptr ? node_of(group->leader()) : NodeId());
        if (condition.founding) watch_founding(*meta.state, condition);
        if (standing() != NodeStanding::Serving) out_of_touch_at_.store(clock_.now());
        judge_disk(condition);
        tell_of_spare_capacity(condition);
        if (std::exchange(replicas_as_of_, meta.applied) != meta.applied)
            peers_.learn_replicas(meta.state->voter_nodes());
        watch_rollback();
    }
    host_->worker(worker).runner().at_next_tick([this, worker, count] { tick(worker, count + 1); });
}

void ClusterNodes::watch_founding(const MetaState& meta, const NodeCondition& condition) {
    const FoundingWait::View view{
        .self = others_->self,
        .unsettled = fitness(condition) == Fitness::Unfit || zone_unrecorded(meta),
        .leader_of = [this](GroupId group) { return leaders_.at(group).node; }};
    const FoundingWait::Outcome outcome = founding_wait_.step(meta, view, clock_.now());
    if (outcome == FoundingWait::Outcome::TimedOut) {
        log_.info({"startup_balance_timed_out",
                   "the new cluster is not balanced yet; continuing startup"},
                  {});
    }
    founding_.store(outcome == FoundingWait::Outcome::Waiting);
}

bool ClusterNodes::zone_unrecorded(const MetaState& meta) const {
    const std::string& zone = options_.node.zone;
    const MetaNode* own = meta.node(others_->self);
    return own != nullptr && !zone.empty() && own->zone != zone;
}

void ClusterNodes::lease_arrived(NodeId from, std::string item) {
    if (!leases_open_.load(std::memory_order_acquire)) return;
    const auto group = group_of_lease_item(item);
    if (!group || (*group != kMetaGroup && *group != kWildcardsGroup)) return;
    TableLease& lease = *group == kMetaGroup ? *meta_lease_ : *wildcards_lease_;
    Task task([&lease, from, held = std::move(item)] { lease.arrived(from, held); });
    // A full worker misses it: it is asked again.
    (void)host_->worker_of(*group).post(task);
}

void ClusterNodes::peers_changed(const std::vector<PeerState>& peers) {
    for (const PeerState& peer : peers) {
        peers_.learn(peer.node, peer.running, peer.first_up, clock_.now());
        if (peer.first_up.value() == 0) continue;
        const Incarnation last_down(peer.first_up.value() - 1);
        for (const GroupId group : {kMetaGroup, kWildcardsGroup}) {
            TableLease& lease = group == kMetaGroup ? *meta_lease_ : *wildcards_lease_;
            host_->worker_of(group).post_reserved([&lease, last_down] { lease.down(last_down); });
        }
    }
}

bool ClusterNodes::valid() const {
    const auto now = clock_.now();
    return meta_lease_->valid(now) && wildcards_lease_->valid(now);
}

NodeCondition ClusterNodes::condition() const {
    const auto now = clock_.now();
    NodeCondition out;
    out.leaving = handing_over_.load();
    out.founding = founding_.load();
    out.lease_age = std::max(meta_lease_->age(now), wildcards_lease_->age(now));
    // Renewals wait behind large messages on every node, so another leader would be no better off.
    if (now < group_post_.grace_until())
        out.lease_age =
            std::min<std::chrono::nanoseconds>(out.lease_age, FitnessTimes().lease_doubt);
    for (const auto& [node, peer] : peers_.all()) {
        if (node == others_->self || peer.running == Incarnation()) continue;
        const auto heard = links_->contact(node, peer.running);
        out.add_peer(node, heard ? heard->ago : now - peer.known_at);
    }
    const DiskVerdict disk = disk_verdict();
    out.disk = disk.speed;
    out.disk_on_probation = disk.on_probation;
    out.damaged = damaged_.load();
    return out;
}

TableView ClusterNodes::view_of(const TableLease* lease) const {
    if (lease == nullptr) return {};
    return {lease->valid(clock_.now()), lease->suspended(), lease->fenced()};
}

void ClusterNodes::stop_waiting() {
    wait_ended_.store(true);
    if (NodeControl* control = answers_.load(std::memory_order_acquire)) control->stop_waiting();
}

uint32_t ClusterNodes::pending_transfers() const {
    std::atomic<uint32_t> count{0};
    std::latch counted(static_cast<std::ptrdiff_t>(stewards_.size()));
    for (const auto& [id, steward] : stewards_) {
        host_->worker_of(id).post_reserved([&count, &counted, each = steward.get()] {
            if (each->awaits_successor()) ++count;
            counted.count_down();
        });
    }
    counted.wait();
    return count.load();
}

bool ClusterNodes::others_run() const {
    for (const auto& [node, peer] : peers_.all()) {
        if (node != others_->self && peer.running != Incarnation()) return true;
    }
    return false;
}

void ClusterNodes::leave() {
    hand_over();
    if (incarnation_.load() == Incarnation() || leaving_.exchange(true) || !others_run()) return;
    // Nobody listens to a fenced node, and without a quorum nothing can be handed over.
    const NodeStanding now = standing();
    if (left_.load() || now == NodeStanding::Fenced || now == NodeStanding::Minority) return;
    const auto deadline = clock_.now() + kLeaveFor;
    while (pending_transfers() > 0 && clock_.now() < deadline)
        std::this_thread::sleep_for(kLeavePoll);
    if (const uint32_t left = pending_transfers(); left > 0) {
        log_.warn(
            {"shutdown_transfer_incomplete",
             "leadership transfer timed out; stopping while still the leader of some Raft groups"},
            {{"groups", left}});
    }
    const auto told = control_->asker().ask_and_wait(
        new_token(), IncarnationDown{incarnation_.load()}, kFarewellFor);
    // Nobody answers a node that has been removed meanwhile, and nobody waits for it.
    const bool removed = left_.load() || wish() == NodeWish::Leave;
    if (!told.ok() && !removed)
        log_.warn({"shutdown_not_confirmed",
                   "the cluster did not confirm the shutdown of this node; other nodes will detect "
                   "it by timeout"},
                  {});
}

void ClusterNodes::stop() {
    if (control_ != nullptr) control_->stop();
    office_.disconnect();
    group_post_.disconnect();
    if (links_ != nullptr) links_->stop();
    seed_watch_.reset();
}

std::string ClusterNodes::not_ready() const {
    if (const std::string waiting = waits_for(); !waiting.empty()) return "waiting for " + waiting;
    switch (control_->standing()) {
        case NodeStanding::Serving:
            break;
        case NodeStanding::Suspended:
            return "suspended: this node's metadata or routing table lags behind the cluster";
        case NodeStanding::Minority:
            return "no quorum: this node cannot reach a leader of the meta group";
        case NodeStanding::Fenced:
            return "fenced: the cluster has declared this node down";
    }
    if (founding_.load()) return "waiting for the new cluster to balance its shards";
    return leaders_.at(kWildcardsGroup).node == NodeId() ? "the wildcards group has no leader" : "";
}

std::string ClusterNodes::still_replacing() const {
    const auto leaderless_for = [this](GroupId group) {
        if (current_leader(group) != NodeId()) return std::chrono::nanoseconds();
        return clock_.now() - std::max(leaders_.announced_at(group), out_of_touch_at_.load());
    };
    const MetaView meta = meta_.view();
    return replacing_text(*meta.state, node_of(incarnation_.load()), leaderless_for);
}

bool ClusterNodes::all_shards_led(const ShardLayout& layout) const {
    for (uint32_t shard = 0; shard < layout.shards; ++shard) {
        if (leaders_.at(group_of(ShardId(shard))).node == NodeId()) return false;
    }
    return true;
}

std::string ClusterNodes::waits_for() const {
    if (awaits_first_peer()) {
        return fmt::format(
            "a second node to join, because this node has only run alone and expects others "
            "(cluster.bootstrap_expect: {}, cluster.seeds: [{}]); check that the nodes reach each "
            "other's link port. To serve alone, set the first option to 1 and empty the second, or "
            "with Helm set replicas=1",
            options_.node.expect, fmt::join(options_.node.seeds, ", "));
    }
    const NodeControl* control = answers_.load(std::memory_order_acquire);
    return control == nullptr ? "" : control->waits_for();
}

std::string ClusterNodes::note_waiting() {
    std::string what = waits_for();
    const auto now = clock_.now();
    if (what.empty() || now < waiting_since_ + remind_after_) return what;
    // The founders of a new cluster start some time apart, which is no cause for a warning.
    if (remind_after_ < kFormingFor && (began_empty_ || meta_.view().state->cluster_id() == 0)) {
        remind_after_ = kFormingFor;
        return what;
    }
    remind_after_ += std::min<std::chrono::nanoseconds>(remind_after_, kRemindEveryMax);
    if (awaits_first_peer()) {
        log_.warn({"startup_awaits_peer", "startup is waiting for another node"}, {{"for", what}});
        return what;
    }
    log_.warn({"startup_still_waiting",
               "startup is still waiting for other nodes; if a majority of the disks is lost, see "
               "docs/disaster-recovery.md"},
              {{"for", what},
               {"unreachable", unreachable_members()},
               {"waited_s", (now - waiting_since_) / std::chrono::seconds(1)}});
    return what;
}

std::string ClusterNodes::unreachable_members() const {
    const MetaView view = meta_.view();
    std::string out;
    for (const link::LinkState& link : links_->states()) {
        if (link.traffic != TrafficClass::Consensus || link.up_out) continue;
        const MetaNode* node = view.state->node(link.node);
        if (!out.empty()) out += ", ";
        // Before `meta` is formed, only the links know the founders' names.
        out += node != nullptr ? node->name + " (" + node->address + ")"
                               : log_.names().name_of({"node", link.node.value()});
    }
    return out;
}

// What operators see of the cluster and ask of its nodes.

NodeWish ClusterNodes::wish() const {
    if (left_.load()) return NodeWish::Left;
    if (others_ == std::nullopt) return NodeWish::Serve;
    const MetaView view = meta_.view();
    const MetaNode* self = view.state->node(others_->self);
    if (self == nullptr) return NodeWish::Serve;
    switch (self->state) {
        case NodeState::Active:
            return NodeWish::Serve;
        case NodeState::Draining:
            return NodeWish::Drain;
        case NodeState::Leaving:
        case NodeState::Gone:  // that it has left is told by NodeControl
            return NodeWish::Leave;
    }
    return NodeWish::Serve;
}

bool ClusterNodes::reaches(NodeId node, Incarnation start) const {
    if (node == others_->self) return true;
    if (const auto contact = links_->contact(node, start))
        return !contact->closed && contact->ago < kUnreachableAfter;
    // A node opens its streams anew after `meta` has recorded its start.
    const PeerMap peers = peers_.all();
    const auto peer = peers.find(node);
    return peer == peers.end() || peer->second.running != start ||
           clock_.now() - peer->second.known_at < kUnreachableAfter;
}

NodeId ClusterNodes::current_leader(GroupId group) const {
    if (group == kMetaGroup) {
        // A learner never gives up its leader.
        return standing() == NodeStanding::Minority ? NodeId() : meta_leader_.load();
    }
    const NodeId leader = leaders_.at(group).node;
    const bool recent = clock_.now() - leaders_.announced_at(group) < kLeaderlessAfter;
    return leader == others_->self || recent ? leader : NodeId();
}

ClusterSummary ClusterNodes::summary() const {
    const MetaView meta = meta_.view();
    ClusterSummary out = summarize(
        *meta.state, [this](GroupId group) { return current_leader(group); },
        [this](NodeId node, Incarnation start) { return reaches(node, start); });
    out.moving += planned_moves_.count(meta, out);
    out.stale = !meta_lease_->valid(clock_.now());
    out.self = others_->self;
    out.not_ready = not_ready();
    if (out.not_ready.empty()) out.not_ready = still_replacing();
    if (zone_unrecorded(*meta.state)) out.moving = std::max(out.moving, 1U);
    return out;
}

std::optional<uint32_t> ClusterNodes::ask_leads(const std::string& address) const {
    // style-exempt(shared_ptr): the answer may come when nobody waits any more.
    const auto answered = std::make_shared<std::promise<Result<std::string>>>();
    const Status asked = links_->ask(
        {address, kLeadsQuestion, kLeadsAnswerFor}, "",
        [answered](Result<std::string> reply) { answered->set_value(std::move(reply)); });
    auto answer = answered->get_future();
    if (!asked.ok() || answer.wait_for(2 * kLeadsAnswerFor) != std::future_status::ready) return {};
    const Result<std::string> reply = answer.get();
    const Result<uint32_t> groups = reply.ok() ? decode_leads(*reply) : reply.error();
    return groups.ok() ? std::optional(*groups) : std::nullopt;
}

ClusterSummary ClusterNodes::asked_summary() const {
    ClusterSummary out = summary();
    for (NodeSummary& node : out.nodes) {
        const bool goes = node.state != NodeState::Active && node.running != Incarnation();
        if (goes && node.node != out.self)
            node.leads = ask_leads(node.address).value_or(node.leads);
    }
    return out;
}

void ClusterNodes::on_question(const link::QuestionView& question, link::AnswerDoor door) {
    if (question.kind == kPrecedenceQuestion) return door.answer(precedence().encode());
    if (question.kind == kLeadsQuestion) {
        if (!question.from.member || incarnation_ == Incarnation()) {
            return door.answer(Error{ErrorCode::Unavailable, "this node is still starting"});
        }
        uint32_t leads = 0;
        for (const NodeSummary& node : summary().nodes) {
            if (node.node == others_->self) leads = node.leads;
        }
        return door.answer(encode_leads(leads));
    }
    if (question.kind != kBackupQuestion && question.kind != kBrokerQuestion &&
        question.kind != kRepairQuestion) {
        NodeControl* control = answers_.load(std::memory_order_acquire);
        if (control != nullptr) control->on_question(question, std::move(door));
        return;
    }
    StateCuts* cuts = cuts_.load(std::memory_order_acquire);
    const BrokerAnswer* brokers = brokers_.load(std::memory_order_acquire);
    const bool of_broker = question.kind == kBrokerQuestion;
    const bool answers = of_broker ? brokers != nullptr : cuts != nullptr;
    if (!question.from.member || !answers || incarnation_.load() == Incarnation()) {
        return door.answer(Error{ErrorCode::Unavailable, "this node is still starting"});
    }
    // style-exempt(shared_ptr): a std::function can be copied, a door cannot.
    const auto held = std::make_shared<link::AnswerDoor>(std::move(door));
    const auto reply = [held](Result<std::string> answer) { held->answer(std::move(answer)); };
    if (question.kind == kRepairQuestion)
        return grants_.load()->on_question(question.from.peer.node, as_text(question.bytes), reply);
    if (of_broker) return (*brokers)(std::string(as_text(question.bytes)), reply);
    const auto request = decode_cut_request(as_text(question.bytes));
    if (!request.ok()) return reply(request.error());
    cuts->ask(*request, reply);
}

void ClusterNodes::ask(NodeId node, link::QuestionKind kind, std::string bytes, BrokerReply reply) {
    const MetaView view = meta_.view();
    const MetaNode* there = view.state->node(node);
    if (there != nullptr && there->up() && !reaches(node, there->running))
        return reply(Error{ErrorCode::Unavailable, there->name + " is unreachable"});
    const std::string address = there != nullptr ? there->address : "";
    const Status asked = links_->ask({address, kind, kAnswerFor}, std::move(bytes), reply);
    if (!asked.ok()) reply(asked.error());
}

void ClusterNodes::ask_backup(NodeId node, const CutRequest& request, StateCuts::Reply reply) {
    ask(node, kBackupQuestion, encode(request), std::move(reply));
}

void ClusterNodes::ask_broker(NodeId node, std::string question, BrokerReply reply) {
    ask(node, kBrokerQuestion, std::move(question), std::move(reply));
}

std::vector<NodeId> ClusterNodes::running() const {
    std::vector<NodeId> out;
    const MetaView view = meta_.view();
    for (const auto& [id, node] : view.state->nodes()) {
        if (node.up()) out.push_back(id);
    }
    return out;
}

Result<MetaCode> ClusterNodes::order(const NodeOrder& order) {
    const auto answer = control_->asker().ask_and_wait(new_token(), command_of(order), kOrderFor);
    if (!answer.ok()) return answer.error();
    constexpr std::array kVerbs{"drain", "undrain", "remove", "forget"};  // of NodeOrder::Verb
    log_.info({"node_command_completed", "node administration command completed"},
              {{"node", order.node.value()},
               {"verb", kVerbs.at(static_cast<std::size_t>(order.verb))},
               {"note", order.note},
               {"answer", to_string(answer->code)}});
    return answer->code;
}

}  // namespace quorate::cluster
