#include "tests/sim/whole/node/process.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cluster/control/placement.h"
#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/names.h"
#include "cluster/steward/lease_items.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"

namespace quorate::sim::whole {
namespace {

using cluster::kMetaGroup;
using cluster::kWildcardsGroup;

constexpr Micros kReportFor_us = 5 * kSecond_us;
constexpr uint64_t kClusterId = 7;
constexpr cluster::FanOutLimits kTightFanOut{.shared_from = 1,
                                             .paced_from = 1,
                                             .command_bytes = 768,
                                             .turn_bytes = 2'048,
                                             .backlog_from = 128,
                                             .body_cache_bytes = 2'048,
                                             .link_window_bytes = 64};

cluster::FanOutLimits fan_out_of(const Plan& plan) {
    cluster::FanOutLimits limits = plan.paced ? kTightFanOut : cluster::FanOutLimits();
    if (plan.bounds.copies != 0) limits.copies_max = plan.bounds.copies;
    return limits;
}

cluster::LoopCredit credit_of(const SmallBounds& bounds) {
    cluster::LoopCredit credit;
    if (bounds.loop_publishes != 0) credit.publishes_max = bounds.loop_publishes;
    if (bounds.lane_commands != 0) credit.lane.commands_max = bounds.lane_commands;
    return credit;
}

// Each node would walk all the others after each entry, which is too slow for a large cluster.
void check_meta(Stage& stage, const cluster::MetaState& meta) {
    constexpr uint32_t kCheckedNodesMax = 16;
    if (stage.plan.nodes > kCheckedNodesMax) return;
    if (const Status sound = meta.check_invariants(); !sound.ok())
        stage.violate("an invariant of meta is broken: " + sound.error().message);
}

uint32_t index_of(NodeId node) {
    return node.value() - 1;
}

}  // namespace

Process::Process(World world)
    : world_(std::move(world)),
      random_(world_.stage.random(
          fmt::format("process {} {}", world_.node, world_.stage.life(world_.node)))),
      memory_random_(world_.stage.random(fmt::format("memory {}", world_.stage.life(world_.node)))),
      log_(world_.logger, "sim"),
      layout_{world_.stage.plan.shards, 0},
      leaders_(cluster::kFirstShardGroup + world_.stage.plan.shards),
      group_post_(cluster::node_of),
      meta_(log_.as("meta"), {.workers = world_.stage.plan.workers}),
      rights_(world_.stage, world_.node, meta_, log_.as("mqtt")),
      office_({leaders_, peers_, group_post_,
               [this](NodeId from, const std::string& item) { lease_arrived(from, item); },
               [](const link::QuestionView&, link::AnswerDoor) {}, nullptr,
               [this] { return free_memory(); }, &world_.clock}),
      meta_lease_(kMetaGroup, self(), world_.clock,
                  [this](NodeId to, std::string item) { send_lease(to, std::move(item)); }),
      wildcards_lease_(kWildcardsGroup, self(), world_.clock,
                       [this](NodeId to, std::string item) { send_lease(to, std::move(item)); }),
      others_{self(), leaders_, office_, peers_, *this, world_.clock},
      exchange_(static_cast<uint16_t>(world_.stage.plan.loops),
                static_cast<uint16_t>(world_.stage.plan.workers)),
      directory_(exchange_.ports(), [this] { tell_directory(); }),
      retained_in_(world_.stage.plan.shards),
      questions_(
          {world_.stage, world_.node, [this](const std::string& command) { to_meta(command); }},
          Random(random_.next())) {
    meta_.set_leadership(
        [this](Term term) {
            if (meta_.group() != nullptr) meta_lease_.lead(term, meta_.group()->term_start());
        },
        [this] { meta_lease_.follow(); });
    meta_.set_reports([this] {
        if (!meta_lease_.valid(world_.clock.now()))
            return std::vector<cluster::TableGranter::Report>();
        return meta_lease_.report();
    });
    meta_.set_small_probe([this](GroupId group) {
        const auto steward = stewards_.find(group);
        return steward != stewards_.end() && steward->second->is_small();
    });
    meta_.set_contacts([this](NodeId node, Incarnation incarnation) {
        return world_.links.contact(world_.node, index_of(node), incarnation);
    });
    meta_.set_answered([this](const cluster::MetaAnswer& answer) { questions_.answered(answer); });
    meta_.watch([this](const cluster::MetaView& view) {
        meta_lease_.committed(view.applied);
        check_meta(world_.stage, *view.state);
        if (std::exchange(look_due_, true)) return;
        world_.stage.after(1 + random_.below(world_.stage.plan.lazy_us), world_.node,
                           [this] { look(); });
    });
    meta_.answer_when_made([this](LogIndex index) { meta_lease_.shown(index); },
                           [this] { rights_.wake(); });
    meta_lease_.on_made = [this](LogIndex index) { meta_.made(index); };
    exchange_.set_fan_out(fan_out_of(world_.stage.plan));
    make_threads();
    make_machines();
    if (!world_.origin.admission) form();
    open_groups();
    office_.connect(static_cast<cluster::ItemDoor&>(*this));
    keep_house();
    look_around();
    questions_.ask(cluster::StartNode{self(), fmt::format("node-{}:7400", world_.node + 1)}, 0,
                   [this](const cluster::MetaAnswer& answer) {
                       if (answer.code != cluster::MetaCode::Applied) return;
                       // Not within the turn in which it was applied.
                       world_.stage.after(1, world_.node,
                                          [this, own = answer.incarnation,
                                           now = world_.stage.now()] { await_floor(own, now); });
                   });
}

Process::~Process() = default;

void Process::make_threads() {
    const auto count = static_cast<uint16_t>(world_.stage.plan.workers);
    for (uint16_t w = 0; w < count; ++w) {
        cluster::MessageSink& messages = *this;
        workers_.push_back(std::make_unique<WorkerThread>(
            WorkerThread::Place{world_.stage, world_.disk, world_.clock, world_.node}, w, count,
            messages, Random(random_.next())));
    }
    exchange_.set_workers([this](WorkerId worker, std::unique_ptr<cluster::WorkerParcel> parcel) {
        part_watch_.see(exchange_.port_of(worker), *parcel);
        workers_[worker.value()]->worker().post_reserved(
            [router = routers_[worker.value()].get(), held = std::move(parcel)] {
                router->receive(*held);
            });
    });
    for (uint16_t w = 0; w < count; ++w) {
        cluster::WorkerRouter::Context context{exchange_, directory_, layout_, WorkerId(w)};
        context.retained = &retained_;
        context.retained_in = retained_in_;
        context.sessions = &sessions_;
        context.wills = &rights_.will_judge();
        context.queues = &rights_.queues();
        context.others = &others_;
        context.part_strategy = world_.stage.plan.limits.strategy;
        if (world_.stage.plan.flow) context.budgets = &budgets_;
        routers_.push_back(std::make_unique<cluster::WorkerRouter>(context));
        enforcers_.push_back(std::make_unique<cluster::BudgetEnforcer>(*routers_.back(), budgets_));
        cluster::Worker& worker = workers_[w]->worker();
        routers_.back()->strategy().serve_histories(worker, scans_);
        worker.on_turn_end([this, w, router = routers_.back().get(), &worker] {
            if (world_.stage.budgets_enforced && router->incarnation() != Incarnation() &&
                enforcers_[w]->enforce(std::chrono::duration_cast<std::chrono::milliseconds>(
                    world_.clock.now())) != cluster::BudgetEnforcer::Wake::Nobody)
                worker.post_reserved([] {});
            if (router->end_turn()) worker.post_reserved([] {});
        });
    }
}

void Process::make_machines() {
    const auto router_of = [&](GroupId group) -> cluster::WorkerRouter& {
        return *routers_[group.value() % routers_.size()];
    };
    const auto steward = [&](GroupId group, cluster::TableLease* lease) {
        stewards_[group] = std::make_unique<cluster::GroupSteward>(
            group, world_.clock, log_.as("steward"),
            [this](const cluster::MetaCommandBody& command) {
                questions_.ask(command, kReportFor_us, nullptr);
            },
            lease);
    };
    wildcards_ = std::make_unique<cluster::WildcardsRunner>(router_of(kWildcardsGroup),
                                                            log_.as("wildcards"));
    wildcards_->set_lease(&wildcards_lease_);
    router_of(kWildcardsGroup).add_runner(kWildcardsGroup, *wildcards_);
    steward(kMetaGroup, &meta_lease_);
    steward(kWildcardsGroup, &wildcards_lease_);
    cluster::ShardOptions options;
    options.timeline = world_.stage.now() + 1;
    if (world_.stage.plan.large) options.queue_bytes_max = cluster::kDefaultQueueLimits.bytes_max;
    options.queue_full = cluster::QueuePolicy::Pace;
    if (world_.stage.plan.flow_mistake == FlowMistake::NeverPaces) options.pace_delay_max = {};
    options.client_events = world_.stage.events.at(world_.node).clients;
    options.online_events = world_.stage.events.at(world_.node).online;
    const NodeLimits& limits = world_.stage.plan.limits;
    options.outbox_window = limits.outbox_window;
    options.outbox_entries_max = limits.outbox_entries;
    options.shared_handover_on_disconnect = limits.handover_on_disconnect;
    const SmallBounds& bounds = world_.stage.plan.bounds;
    if (bounds.step_limit != 0) options.step_limit = bounds.step_limit;
    if (bounds.tail_cache_bytes != 0) options.tail_cache_bytes = bounds.tail_cache_bytes;
    cluster::SharedLeaderOptions shared;
    shared.strategy = limits.strategy;
    shared.handover_delay_ms = static_cast<uint32_t>(world_.stage.plan.seed % 7) * 300;
    shared.member_window = limits.max_inflight;
    if (limits.spread_period_ms != 0) {
        shared.spread_rate = 1;
        shared.spread_period_ms = limits.spread_period_ms;
    }
    for (uint32_t s = 0; s < layout_.shards; ++s) {
        const GroupId group = cluster::group_of(ShardId(s));
        shards_.push_back(std::make_unique<cluster::ShardRunner>(
            ShardId(s), options, shared, router_of(group), log_.as("shard")));
        shards_.back()->set_worker(&worker_of(group));
        watched_.push_back(std::make_unique<WatchedShard>(
            WatchedShard::Place{world_.stage, world_.node, worker_of(group), world_.crash},
            *shards_.back()));
        router_of(group).add_runner(group, *shards_.back());
        enforcers_[router_of(group).id().value()]->add_shard(*shards_.back());
        steward(group, nullptr);
        stewards_[group]->set_broadcast_probe(
            [runner = shards_.back().get()] { return runner->broadcasts(); });
    }
}

// What a founder proposes when it leads a `meta` without a cluster.
void Process::form() {
    const Plan& plan = world_.stage.plan;
    std::vector<std::string> names;
    for (uint32_t i = 0; i < plan.founders(); ++i)
        names.push_back(fmt::format("node-{}:7400", i + 1));
    cluster::FormCluster form;
    form.cluster_id = kClusterId;
    form.layout = layout_;
    form.replication_factor = plan.factor;
    for (const std::string& name : names)
        form.nodes.push_back({std::string_view(name).substr(0, name.find(':')), name});
    form.groups =
        cluster::founding_groups(plan.founders(), plan.factor, layout_.shards, plan.workers);
    meta_.set_formation(form);
}

cluster::StateMachine& Process::machine(GroupId group) {
    if (group == kMetaGroup) return meta_;
    if (group == kWildcardsGroup) return *wildcards_;
    return *shards_[cluster::shard_of_group(group)->value()];
}

// As NodeControl::await_floor. A new cluster is below the floor until its founders have started.
void Process::await_floor(Incarnation incarnation, Micros since) {
    constexpr Micros kLookEvery_us = 10'000;
    constexpr Micros kRaiseAfter_us = 3 * kSecond_us;
    if (meta_.view().state->cluster().feature_level >= cluster::kFeatureFloor)
        return started(incarnation);
    if (world_.stage.now() >= since + kRaiseAfter_us)
        worker_of(kMetaGroup).post_reserved([this] { meta_.raise_level(false); });
    world_.stage.after(kLookEvery_us, world_.node,
                       [this, incarnation, since] { await_floor(incarnation, since); });
}

// As ClusterNodes::join and Cluster::start.
void Process::started(Incarnation incarnation) {
    incarnation_ = incarnation;
    if (world_.rejoins) ++world_.stage.counts[Count::Rejoined];
    ingress_ = std::make_unique<cluster::Ingress>(exchange_, layout_, incarnation);
    office_.open(*ingress_);
    world_.links.joined(world_.node);
    const auto begin = [&](GroupId group, cluster::TableLease& lease) {
        worker_of(group).post_reserved([&lease, incarnation] { lease.begin(incarnation); });
    };
    begin(kMetaGroup, meta_lease_);
    begin(kWildcardsGroup, wildcards_lease_);
    for (uint32_t w = 0; w < workers_.size(); ++w) {
        workers_[w]->worker().post_reserved([this, w, incarnation] {
            tick(w, 0);
            routers_[w]->set_incarnation(incarnation);
            routers_[w]->start_serving();
        });
    }
    loops_ = std::make_unique<Loops>(
        Loops::Place{world_.stage, world_.clock, world_.node, world_.loop_turned}, log_,
        Random(random_.next()),
        [this](LoopId loop, cluster::LoopSink& sink, cluster::Exchange::Tell tell) {
            exchange_.set_loop(loop, std::move(tell));
            return std::make_unique<cluster::NodeLoopPort>(
                cluster::NodeLoopPort::Context{exchange_, directory_, layout_, loop, incarnation_,
                                               static_cast<uint32_t>(workers_.size()),
                                               credit_of(world_.stage.plan.bounds), retained_in_,
                                               &others_},
                sink);
        });
    rights_.begin(*loops_, worker_of(kMetaGroup), [this] {
        for (const auto& each : shards_)
            worker_of(each->group_id()).post_reserved([at = each.get()] { at->queues_changed(); });
    });
    if (world_.stage.tracing()) {
        world_.stage.note(fmt::format("node {} serves as incarnation {:#x}", world_.node + 1,
                                      incarnation.value()));
    }
}

// As ClusterNodes::tick.
void Process::tick(uint32_t worker, uint32_t count) {
    const cluster::MetaView meta = meta_.view();
    const cluster::NodeCondition condition = this->condition();
    for (auto& [group, steward] : stewards_) {
        if (group.value() % workers_.size() != worker) continue;
        steward->judge(condition);
        steward->tick(*meta.state, meta.applied);
    }
    const bool renew = count % cluster::TableLease::kRenewTicks == 0;
    if (kWildcardsGroup.value() % workers_.size() == worker) wildcards_lease_.tick(renew);
    if (kMetaGroup.value() % workers_.size() == worker) meta_lease_.tick(renew);
    if (worker == 0) count_routes();
    if (worker == 0) judge_disk(condition);
    if (exchange_.rolled_back() != GroupId())
        world_.stage.violate("R-3: a lane has lost what was answered");
    workers_[worker]->worker().runner().at_next_tick(
        [this, worker, count] { tick(worker, count + 1); });
}

// As ClusterNodes::judge_disk.
void Process::judge_disk(const cluster::NodeCondition& condition) {
    const auto step =
        disk_judge_.tick(world_.clock.now(), world_.disk.pace(), condition.heard_peers);
    if (step.probe) world_.disk.submit({{}, Task([] {})});
    if (step.report.empty()) return;
    for (const NodeId to : condition.heard_peers) {
        world_.links.send(
            world_.node, index_of(to), Purpose::Leases,
            [process_of = world_.process_of, to, from = self(), step] {
                Process& other = *process_of(index_of(to));
                ASSERT(other.disk_judge_.heard(other.world_.clock.now(), from, step.report),
                       "a report reads back");
            });
    }
}

void Process::count_routes() {
    const LogIndex made = wildcards_lease_.last_made();
    if (std::exchange(routes_counted_, made) == made || !leads(kWildcardsGroup)) return;
    if (made <= group(kWildcardsGroup)->term_start()) return;
    for (uint32_t node = 0; node < world_.stage.plan.nodes; ++node) {
        const Process* other = world_.process_of(node);
        if (other == nullptr) continue;
        const cluster::TableLease& lease = other->wildcards_lease_;
        if (lease.until().count() == 0 || lease.valid(other->world_.clock.now())) continue;
        ++world_.stage.counts[Count::RouteWhileFenced];
        return;
    }
}

void Process::follow_event_options() {
    for (const auto& each : shards_) {
        worker_of(each->group_id())
            .post_reserved([runner = each.get(), wanted = world_.stage.events.at(world_.node)] {
                runner->set_client_events(wanted.clients, wanted.online);
            });
    }
}

void Process::put_rules(const std::string& name, const std::string& text, const Work& answered) {
    const auto change = [this, answered](const cluster::MetaCommandBody& command) {
        questions_.ask(command, kSecond_us, [answered](const cluster::MetaAnswer& answer) {
            if (answer.code == cluster::MetaCode::Applied) answered();
        });
    };
    // Half of the rooms are closed as `apply` does it, and the others by a single command.
    if (hash64(name) % 4 == 1) return change(cluster::PutRules{name, text});
    const auto meta = meta_.view().state;
    if (hash64(name) % 8 == 7 && meta->records().revisions->started()) {
        cluster::ChangeList list(meta->records());
        list.require(cluster::RecordKind::Rules, name,
                     list.read().revision_of(cluster::RecordKind::Rules, name));
        list.put(cluster::RecordKind::Rules, name, text);
        return change(cluster::ChangeDefinitions{list.changes()});
    }
    if (hash64(name) % 4 == 3)
        return change(cluster::ChangeRules{{{name, std::nullopt}, {name, text}}});
    const uint64_t stage = hash64(name, static_cast<uint64_t>(world_.stage.now())) | 1U;
    const uint64_t was = meta->rules()->contains(name) ? hash64(text) : 0;
    const cluster::RecordChange list{cluster::RecordKind::Rules, name, "sim", false, text, was};
    questions_.ask(cluster::StageChanges{stage, meta->staging()->switched(), 0, 1U << 20U, {list}},
                   kSecond_us, [change, stage](const auto&) {
                       change(cluster::SwitchStage{stage, 1});
                   });
}

// As ClusterNodes::condition.
cluster::NodeCondition Process::condition() const {
    const auto now = world_.clock.now();
    cluster::NodeCondition out;
    out.leaving = loops_ != nullptr && (loops_->draining() || loops_->stopped());
    out.lease_age = std::max(meta_lease_.age(now), wildcards_lease_.age(now));
    if (now < grace_until()) {
        out.lease_age =
            std::min<std::chrono::nanoseconds>(out.lease_age, cluster::FitnessTimes().lease_doubt);
    }
    for (const auto& [node, peer] : peers_.all()) {
        if (node == self() || peer.running == Incarnation()) continue;
        if (const auto heard = world_.links.contact(world_.node, index_of(node), peer.running))
            out.add_peer(node, heard->ago);
    }
    out.disk = disk_judge_.verdict().speed;
    out.disk_on_probation = disk_judge_.verdict().on_probation;
    return out;
}

// As NodeControl::look.
void Process::look() {
    look_due_ = false;
    const cluster::MetaView view = meta_.view();
    const cluster::MetaState& meta = *view.state;
    const cluster::MetaNode* own = meta.node(self());
    if (own == nullptr) return;
    learn_peers(meta);
    if (incarnation_ != Incarnation() && own->running == incarnation_) {
        keep_zone(meta);
        keep_copies(meta);
    }
    // One that has left is removed by its operator.
    if (own->state == cluster::NodeState::Gone) return;
    if (const auto fencing = cluster::fencing_of(meta, incarnation_)) told_to_end(*fencing);
}

// As ZoneReconciler.
void Process::keep_zone(const cluster::MetaState& meta) {
    const Plan& plan = world_.stage.plan;
    if (plan.zones == 0 || !meta.node(self())->zone.empty()) return;
    if (std::exchange(zone_asked_, true)) return;
    questions_.ask(cluster::SetZone{self(), fmt::format("zone-{}", plan.zone_of(world_.node))}, 0,
                   nullptr);
}

link::Fencing Process::refusal(Incarnation start) const {
    return cluster::fencing_of(*meta().state, start).value_or(link::Fencing{"it is refused"});
}

void Process::told_to_end(const link::Fencing& fencing) {
    if (!std::exchange(fence_told_, true)) world_.fenced(fencing);
}

// As Broker::stop and Cluster::stop, up to where links and workers stop.
void Process::stop_loops() {
    loops_->stop();
    exchange_.note_loops_stopped();
}

DropCounters Process::drops() const {
    const auto of = [](const cluster::ShardCounters& counters) {
        return Drops{counters.dropped[DropReason::Expired], counters.dropped[DropReason::TooLarge],
                     counters.dropped[DropReason::SessionEnded]};
    };
    DropCounters sum;
    if (loops_ != nullptr) sum.reported = loops_->drops();
    for (const auto& shard : shards_) {
        sum.reported += of(shard->counted());
        if (shard->loaded()) sum.applied += of(shard->state().counters());
    }
    return sum;
}

// Among the faults of a seed with large messages: each of their steps may find no memory.
uint64_t Process::free_memory() {
    const Plan& plan = world_.stage.plan;
    const bool faults = plan.large && world_.stage.now() < plan.seconds * kSecond_us;
    return faults && memory_random_.chance(1, 4) ? 0 : UINT64_MAX;
}

void Process::learn_peers(const cluster::MetaState& meta) {
    peers_.learn_feature_level(meta.cluster().feature_level);
    peers_.learn_replicas(meta.voter_nodes());
    for (const auto& [id, node] : meta.nodes()) {
        peers_.learn(id, node.running, node.first_up);
        if (node.first_up.value() == 0) continue;
        const Incarnation last_down(node.first_up.value() - 1);
        world_.stage.incarnation_ended(index_of(id), last_down);
        for (const GroupId group : {kMetaGroup, kWildcardsGroup}) {
            cluster::TableLease& lease = group == kMetaGroup ? meta_lease_ : wildcards_lease_;
            worker_of(group).post_reserved([&lease, last_down] { lease.down(last_down); });
        }
    }
}

// What was read before the last flush may be cut from the logs now. See Housekeeper.
void Process::keep_house() {
    for (const auto& thread : workers_) {
        thread->worker().runner().for_each([&](cluster::Group& each) {
            LogIndex& synced = synced_[each.id()];
            if (synced > LogIndex()) {
                thread->worker().runner().state_synced(each.id(), synced);
                thread->tell();
            }
            synced = each.synced_candidate();
            if (each.quiescent()) ++world_.stage.counts[Count::GroupsAsleep];
        });
    }
    world_.disk.flush();
    world_.stage.after(around(random_, world_.stage.plan.flush_every_us), world_.node,
                       [this] { keep_house(); });
}

void Process::tell_directory() {
    if (std::exchange(directory_due_, true)) return;
    world_.stage.after(1 + random_.below(world_.stage.plan.lazy_us), world_.node, [this] {
        directory_due_ = false;
        directory_.turn();
    });
}

link::Offer Process::offer(NodeId to, std::string_view item) {
    return world_.links.offer(world_.node, index_of(to), item);
}

link::Offer Process::defer(NodeId to, std::string_view item) {
    return world_.links.offer(world_.node, index_of(to), item, true);
}

link::Offer Process::offer_large(NodeId to, link::LargeItem& item) {
    expect_pause(item.size());
    return world_.links.offer_large(world_.node, index_of(to), item);
}

bool Process::valid() const {
    const auto now = world_.clock.now();
    return meta_lease_.valid(now) && wildcards_lease_.valid(now);
}

bool Process::transfer(GroupId id) {
    cluster::Group& led = *group(id);
    const bool undrained = world_.stage.plan.mistake == Mistake::TransferUndrained;
    for (const ReplicaId voter : led.configuration().voters) {
        if (voter == led.self()) continue;
        const bool begun = (undrained ? led.transfer(voter) : led.plan_transfer(voter)).ok();
        workers_[id.value() % workers_.size()]->worker().post_reserved([] {});
        return begun;
    }
    return false;
}

bool Process::leads(GroupId id) {
    const cluster::Group* here = group(id);
    return here != nullptr && here->leading();
}

}  // namespace quorate::sim::whole
