#include "tests/sim/whole/simulation.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "tests/sim/whole/changes.h"
#include "tests/sim/whole/checkers/access.h"
#include "tests/sim/whole/checkers/backlog.h"
#include "tests/sim/whole/checkers/conservation.h"
#include "tests/sim/whole/checkers/expiry.h"
#include "tests/sim/whole/checkers/flow.h"
#include "tests/sim/whole/checkers/full_disk.h"
#include "tests/sim/whole/checkers/ledger.h"
#include "tests/sim/whole/checkers/legacy.h"
#include "tests/sim/whole/checkers/order.h"
#include "tests/sim/whole/checkers/presence.h"
#include "tests/sim/whole/checkers/replay.h"
#include "tests/sim/whole/checkers/wrap.h"
#include "tests/sim/whole/clients/lines.h"
#include "tests/sim/whole/clients/sim_client.h"
#include "tests/sim/whole/edge/links.h"
#include "tests/sim/whole/faults.h"
#include "tests/sim/whole/node/site.h"

namespace quorate::sim::whole {
namespace {

// After everything is healed something must come so soon while anything is owed.
constexpr Micros kLiveness_us = 60 * kSecond_us;
// And nothing is left of what was settled after this.
constexpr Micros kIdle_us = 20 * kSecond_us;

std::unique_ptr<Logger> open_logger(bool tracing) {
    LogOptions options;
    options.level = tracing ? LogLevel::Debug : LogLevel::Error;
    options.lines_per_second = 0;
    options.to_stderr = true;
    auto logger = Logger::open(options);
    ASSERT(logger.ok(), "standard error is there");
    return std::move(logger).value();
}

class Simulation {
  public:
    Simulation(const Plan& plan, const Trace& trace);
    ~Simulation();
    [[nodiscard]] Outcome run();

  private:
    void run_until(Micros time);
    // Until that is so; a violation when nothing is delivered or acknowledged for too long.
    [[nodiscard]] bool reach(bool (Simulation::*goal)() const, const char* what);
    [[nodiscard]] bool clients_settled() const;
    [[nodiscard]] bool all_settled() const;
    [[nodiscard]] std::string unfinished() const;
    // What the cluster holds and its clients do not know of, or the other way round (M11).
    [[nodiscard]] std::string left_over() const;
    void conserve();
    [[nodiscard]] Epilogue epilogue();
    void play_epilogues();
    // Null: nobody who serves leads it.
    [[nodiscard]] Site* leader_of(GroupId group) const;
    // As the leader of `meta` sees it, no group has a majority of its voters in one zone.
    [[nodiscard]] bool zones_safe() const;
    // Takes the first zone out of `nodes`, and ends its processes.
    void lose_zone(std::vector<uint32_t>& nodes);
    void live();

    Stage stage_;
    std::unique_ptr<Logger> logger_;
    Links links_;
    Sites sites_;
    Lines lines_;
    Ledger ledger_;
    std::vector<std::unique_ptr<SimClient>> clients_;
    AccessCheck access_;
    Faults faults_;
    Changes changes_;
    std::unique_ptr<EventMonitor> monitor_;  // null: events stay off
};

Simulation::Simulation(const Plan& plan, const Trace& trace)
    : stage_(plan, trace),
      logger_(open_logger(trace != nullptr)),
      links_(stage_),
      lines_(stage_,
             [this](uint32_t node) -> Loops* {
                 Process* process = sites_[node]->process();
                 return process == nullptr ? nullptr : process->loops();
             }),
      ledger_(stage_, plan.clients),
      access_(stage_, lines_,
              [this](const std::string& name, const std::string& text, const Work& answered) {
                  if (Site* site = leader_of(cluster::kMetaGroup))
                      site->process()->put_rules(name, text, answered);
              }),
      faults_(stage_, links_, sites_),
      changes_(stage_, sites_) {
    for (uint32_t node = 0; node < plan.nodes; ++node) {
        sites_.push_back(std::make_unique<Site>(
            Site::World{stage_, links_, *logger_, node,
                        [this](uint32_t other) { return sites_[other]->process(); },
                        [this, node](uint32_t loop) { lines_.drain(node, loop); },
                        [this, node] { lines_.node_gone(node); }}));
        stage_.after(1 + node, [this, node] { sites_[node]->start(); });
    }
    for (uint32_t client = 0; client < plan.clients; ++client) {
        clients_.push_back(std::make_unique<SimClient>(stage_, lines_, ledger_, client));
        clients_.back()->begin();
    }
    if (plan.rules) access_.begin();
    if (plan.events) {
        monitor_ = std::make_unique<EventMonitor>(stage_, lines_, sites_);
        monitor_->vary_options();
    }
    faults_.begin();
}

Simulation::~Simulation() = default;

void Simulation::run_until(Micros time) {
    while (stage_.now() < time && !stage_.broken())
        stage_.step();
}

bool Simulation::clients_settled() const {
    return access_.over() && changes_.unfinished().empty() &&
           std::ranges::all_of(clients_, [](const auto& each) { return each->settled(); });
}

bool Simulation::all_settled() const {
    return clients_settled() && ledger_.owed().empty();
}

std::string Simulation::unfinished() const {
    std::string what = access_.over() ? "" : "a change of the rules is not answered; ";
    for (const auto& client : clients_) {
        if (!client->settled()) what += client->describe() + "; ";
    }
    return what + changes_.unfinished() + ledger_.owed();
}

bool Simulation::reach(bool (Simulation::*goal)() const, const char* what) {
    Micros by = stage_.now() + kLiveness_us;
    uint64_t done = 0;
    while (!(this->*goal)()) {
        const uint64_t now_done =
            stage_.counts[Count::Delivered] + stage_.counts[Count::Acknowledged];
        if (now_done != std::exchange(done, now_done)) by = stage_.now() + kLiveness_us;
        if (stage_.now() > by) stage_.violate(fmt::format("{}: {}", what, unfinished()));
        if (stage_.broken()) return false;
        run_until(stage_.now() + kTick_us);
    }
    return !stage_.broken();
}

bool Simulation::zones_safe() const {
    Site* leader = leader_of(cluster::kMetaGroup);
    if (leader == nullptr) return false;
    const cluster::MetaView view = leader->process()->meta();
    return std::ranges::all_of(view.state->groups(), [this](const auto& each) {
        const cluster::MetaGroup& group = each.second;
        std::vector<std::size_t> held(stage_.plan.zones);
        for (const ReplicaId voter : group.voters)
            ++held[stage_.plan.zone_of(cluster::node_of(voter).value() - 1)];
        return group.settled() && std::ranges::max(held) <= group.voters.size() / 2;
    });
}

void Simulation::lose_zone(std::vector<uint32_t>& nodes) {
    const Micros by = stage_.now() + kLiveness_us;
    while (!zones_safe() && !stage_.broken()) {
        if (stage_.now() > by) stage_.violate("liveness: replicas are not spread over the zones");
        run_until(stage_.now() + kTick_us);
    }
    stage_.note("the first zone is lost");
    const auto lost = [this](uint32_t node) { return stage_.plan.zone_of(node) == 0; };
    for (const uint32_t node : nodes) {
        if (lost(node)) sites_[node]->crash(3600 * kSecond_us, true);
    }
    std::erase_if(nodes, lost);
}

void Simulation::live() {
    stage_.note("everything is healed");
    faults_.heal();
    if (monitor_) monitor_->keep_options({true, true});
    std::vector<uint32_t> all;
    for (uint32_t node = 0; node < stage_.plan.nodes; ++node)
        all.push_back(node);
    if (stage_.plan.zone_lost) lose_zone(all);
    for (const auto& client : clients_)
        client->calm(all);
    constexpr const char* kWhat = "liveness: what was begun does not come to its end";
    if (!reach(&Simulation::clients_settled, kWhat)) return;
    if (!reach(&Simulation::all_settled, "M1: acknowledged and not delivered")) return;
    for (const auto& client : clients_)
        client->probe();
    if (!reach(&Simulation::all_settled, kWhat)) return;
    // What nobody is owed any more would come now.
    run_until(stage_.now() + 2 * kSecond_us);
    ledger_.judge();
    if (stage_.plan.zone_lost) faults_.heal();
    if (stage_.plan.old_rules && !stage_.broken()) check_legacy(epilogue());
    if (!stage_.broken()) conserve();
    if (monitor_) stage_.counts[Count::ClientEvents] += monitor_->seen().count("connected");
    play_epilogues();
}

std::string Simulation::left_over() const {
    std::vector<Process*> nodes;
    for (uint32_t node = 0; node < sites_.size(); ++node) {
        if (!stage_.present(node)) continue;
        const auto& site = sites_[node];
        if (!site->serves()) return "a node that does not serve";
        nodes.push_back(site->process());
    }
    std::vector<KnownSession> known;
    for (const auto& client : clients_) {
        if (!client->settled()) return client->describe();
        known.push_back(client->known());
    }
    if (monitor_) {
        if (std::string what = monitor_->unsettled(); !what.empty()) return what;
        known.push_back({EventMonitor::kId, true, 1});
    }
    return difference(known, stage_.plan, nodes);
}

void Simulation::conserve() {
    Micros by = stage_.now() + kIdle_us;
    uint64_t done = stage_.counts[Count::Delivered];
    std::string what = left_over();
    while (!what.empty() && stage_.now() < by && !stage_.broken()) {
        run_until(stage_.now() + kTick_us);
        // Who takes one at a time may still have many to come.
        const uint64_t now_done = stage_.counts[Count::Delivered];
        if (now_done != std::exchange(done, now_done)) by = stage_.now() + kIdle_us;
        what = left_over();
    }
    if (!what.empty()) stage_.violate(what.starts_with("M16") ? what : "M11: " + what);
}

Site* Simulation::leader_of(GroupId group) const {
    for (uint32_t node = 0; node < sites_.size(); ++node) {
        Site& site = *sites_[node];
        if (site.serves() && !stage_.asleep(node) && site.process()->leads(group)) return &site;
    }
    return nullptr;
}

Epilogue Simulation::epilogue() {
    const auto until = [this](const std::function<bool()>& goal) {
        const Micros by = stage_.now() + kLiveness_us;
        while (!goal()) {
            if (stage_.now() > by) stage_.violate("liveness: a guest is not served");
            if (stage_.broken()) return false;
            run_until(stage_.now() + kTick_us);
        }
        return true;
    };
    const auto disturb = [this](ShardId shard) {
        Site* leader = leader_of(cluster::group_of(shard));
        if (leader != nullptr) leader->crash(kTick_us, false);
        return leader != nullptr;
    };
    const auto transfer = [this](ShardId shard) {
        Site* leader = leader_of(cluster::group_of(shard));
        return leader != nullptr && leader->process()->transfer(cluster::group_of(shard));
    };
    const auto leading = [this](ShardId shard) { return leader_of(cluster::group_of(shard)); };
    return {stage_, lines_, ledger_, until, disturb, transfer, leading};
}

void Simulation::play_epilogues() {
    const Epilogue world = epilogue();
    if (stage_.plan.backlog && !stage_.broken()) {
        Events events(world, links_, sites_, changes_);
        check_backlog(world, events);
        if (!stage_.broken()) check_replay(world, events);
    }
    if (stage_.plan.flow && !stage_.broken()) {
        check_flow(world);
        if (!stage_.broken()) conserve();
    }
    if (stage_.plan.full_disk && !stage_.broken()) check_full_disk(world, links_, sites_);
    // A node stays unfit for a while after a pause, and gives up a shard without a drain.
    const auto none_unfit = [this] {
        return std::ranges::none_of(
            sites_, [](const auto& site) { return site->serves() && site->process()->unfit(); });
    };
    if (stage_.plan.order_story && !stage_.broken() && world.until(none_unfit)) check_order(world);
    if (stage_.plan.expiry && !stage_.broken()) check_expiry(world);
    if (stage_.plan.wrap && !stage_.broken()) check_wrap(world);
}

Outcome Simulation::run() {
    run_until(uint64_t{stage_.plan.seconds} * kSecond_us);
    if (!stage_.broken()) live();
    Outcome outcome;
    outcome.violation = stage_.violation();
    outcome.time = stage_.now();
    outcome.steps = stage_.steps();
    outcome.trace_hash = stage_.hash();
    outcome.counts = stage_.counts;
    return outcome;
}

}  // namespace

Outcome simulate(const Plan& plan, const Trace& trace) {
    return Simulation(plan, trace).run();
}

}  // namespace quorate::sim::whole
