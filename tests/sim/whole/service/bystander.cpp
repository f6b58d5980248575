#include "tests/sim/whole/service/bystander.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <fmt/format.h>

#include "cluster/control/placement.h"
#include "cluster/meta/replica_id.h"
#include "cluster/shard/command.h"
#include "proto/base/assert.h"

namespace quorate::sim::whole {
namespace {

constexpr Micros kSettled_us = 20 * kSecond_us;

bool tells() {
    return std::getenv("QUORATE_SIM_TRACE") != nullptr;
}

Trace to_standard_error() {
    if (!tells()) return nullptr;
    return [](const std::string& line) { fmt::print(stderr, "{}\n", line); };
}

std::unique_ptr<Logger> open_logger() {
    LogOptions options;
    options.level = tells() ? LogLevel::Info : LogLevel::Error;
    options.lines_per_second = 0;
    options.to_stderr = true;
    auto logger = Logger::open(options);
    ASSERT(logger.ok(), "standard error is there");
    return std::move(logger).value();
}

}  // namespace

Plan Bystander::plan_of(uint64_t seed) {
    Plan plan;
    plan.seed = seed;
    plan.shards = 6;
    plan.workers = 2;
    return plan;
}

Bystander::Bystander(const Plan& plan, const Prepare& prepare)
    : stage_(plan, to_standard_error()),
      logger_(open_logger()),
      links_(stage_),
      lines_(stage_, [this](uint32_t node) {
          return sites_[node]->serves() ? sites_[node]->process()->loops() : nullptr;
      }) {
    for (uint32_t node = 0; node < stage_.plan.nodes; ++node) {
        sites_.push_back(std::make_unique<Site>(
            Site::World{stage_, links_, *logger_, node,
                        [this](uint32_t other) { return sites_[other]->process(); },
                        [this, node](uint32_t loop) { lines_.drain(node, loop); },
                        [this, node] { lines_.node_gone(node); }}));
        if (prepare) prepare(stage_.plan, node, sites_[node]->disk());
        stage_.after(1 + node, [this, node] { sites_[node]->start(); });
    }
    watch();
    pass(kSettled_us);
}

Bystander::~Bystander() = default;

void Bystander::pass(Micros time) {
    const Micros end = stage_.now() + time;
    while (stage_.now() < end) {
        const Micros next = std::min(end, stage_.now() + kStep_us);
        while (stage_.now() < next && !stage_.broken())
            stage_.step();
        if (stage_.broken()) QUORATE_FATAL(stage_.violation().c_str());
        look();
    }
}

uint32_t Bystander::leader(GroupId group) const {
    for (uint32_t node = 0; node < sites_.size(); ++node) {
        Process* process = sites_[node]->process();
        if (process == nullptr || stage_.asleep(node) || slow_.contains(node)) continue;
        if (!process->leads(group) || !process->leases_valid()) continue;
        std::size_t reached = 0;
        for (uint32_t other = 0; other < sites_.size(); ++other) {
            const bool there = sites_[other]->process() != nullptr && !stage_.asleep(other);
            if (there && (other == node || links_.connected(node, other))) ++reached;
        }
        if (2 * reached > sites_.size()) return node;
    }
    return kNobody;
}

bool Bystander::hand_to(GroupId group, uint32_t node) {
    return pass_until([&] {
        const uint32_t now = leader(group);
        if (now == node) return true;
        if (now == kNobody) return false;
        const ReplicaId to = cluster::replica_id(NodeId(node + 1), cluster::kFoundingReplica);
        sites_[now]->process()->group(group)->transfer(to).ignore_because("tried again");
        return false;
    });
}

std::vector<GroupId> Bystander::shards() const {
    std::vector<GroupId> out;
    for (uint32_t shard = 0; shard < stage_.plan.shards; ++shard)
        out.push_back(cluster::group_of(ShardId(shard)));
    return out;
}

std::set<GroupId> Bystander::led_by(uint32_t node) const {
    std::set<GroupId> out;
    for (const GroupId shard : shards()) {
        if (leader(shard) == node) out.insert(shard);
    }
    return out;
}

void Bystander::watch() {
    for (const GroupId shard : shards())
        gaps_[shard] = {stage_.now(), 0};
}

void Bystander::write() {
    if (stage_.now() < write_at_) return;
    write_at_ = stage_.now() + kWriteEvery_us;
    cluster::CommandHeader header;
    header.lane.lane_class = cluster::LaneClass::Leader;
    std::string command;
    cluster::encode_command(command, header, cluster::Tick{});
    for (uint32_t node = 0; node < sites_.size(); ++node) {
        Process* process = sites_[node]->process();
        if (process == nullptr || stage_.asleep(node)) continue;
        for (const GroupId shard : shards()) {
            if (!process->shard(*cluster::shard_of_group(shard)).serving()) continue;
            process->group(shard)->propose(command).ignore_because("written again soon");
        }
    }
}

void Bystander::look() {
    write();
    for (auto& [shard, gap] : gaps_) {
        gap.longest = std::max(gap.longest, stage_.now() - gap.since);
        if (leader(shard) != kNobody) gap.since = stage_.now();
    }
}

Micros Bystander::longest_gap(const std::set<GroupId>& but) const {
    Micros longest = 0;
    for (const auto& [shard, gap] : gaps_) {
        if (!but.contains(shard)) longest = std::max(longest, gap.longest);
    }
    return longest;
}

void Bystander::slow_disk(uint32_t node, Micros by) {
    sites_[node]->disk().slow_down(by);
    if (by > 0) slow_.insert(node);
    if (by == 0) slow_.erase(node);
}

}  // namespace quorate::sim::whole
