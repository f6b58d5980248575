#include "tests/sim/whole/backlog/events.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"

namespace quorate::sim::whole {
namespace {

// In the order of Event.
constexpr auto kEventNames = std::to_array<std::string_view>(
    {"nothing", "transfer", "drain", "rolling restart", "join", "decommission", "broken links",
     "kill", "pause", "partition", "outage"});

}  // namespace

Events::Events(const Epilogue& world, Links& links, Sites& sites, Changes& changes)
    : world_(world),
      stage_(world.stage),
      links_(links),
      sites_(sites),
      changes_(changes),
      random_(world.stage.random("events")),
      members_(world.stage.plan.founders()) {}

Event Events::draw() {
    using enum Event;
    const Event event =
        one_of(random_, {None, Transfer, Drain, Drain, RollingRestart, RollingRestart, Join,
                         Decommission, BrokenLinks, Kill, Kill, Kill, Pause, Partition, Outage});
    const bool impossible =
        (event == Join && joined_) || (event == Decommission && members_ == stage_.plan.factor);
    return impossible ? Transfer : event;
}

uint32_t Events::any_node() {
    return stage_.present_from(static_cast<uint32_t>(random_.below(stage_.plan.nodes)));
}

uint32_t Events::node_leading(ShardId shard) {
    for (uint32_t node = 0; node < stage_.plan.nodes; ++node) {
        if (sites_[node].get() == world_.leader(shard)) return node;
    }
    return any_node();
}

bool Events::play(Event event, uint32_t node, const Work& when_whole) {
    const std::string_view name = kEventNames[static_cast<std::size_t>(event)];
    history_ += fmt::format("{}{}", history_.empty() ? "" : ", ", name);
    stage_.note(fmt::format("event: {}, node {}", name, node + 1));
    failed_ = failed_ || event >= Event::Kill;
    if (event == Event::RollingRestart) {
        restart_in_turn(random_.chance(2, 3) ? node : kNodesMax, when_whole);
    } else {
        begin(event, node);
        if (await_whole()) when_whole();
    }
    return !stage_.broken();
}

void Events::begin(Event event, uint32_t node) {
    // Too short for an election, too short for fencing, or long enough for both.
    const Micros time = around(random_, one_of<Micros>(random_, {300'000, 2'000'000, 9'000'000}));
    switch (event) {
        case Event::None:
        case Event::RollingRestart:
            return;
        case Event::Transfer:
            for (uint32_t shard = 0; shard < stage_.plan.shards; ++shard)
                (void)world_.transfer(ShardId(shard));
            return;
        case Event::Drain:
            return changes_.request(Change::Drain, node);
        case Event::Join:
            joined_ = true;
            ++members_;
            return changes_.request(Change::Join, node);
        case Event::Decommission:
            --members_;
            return changes_.request(Change::Decommission, node);
        case Event::BrokenLinks:
            return for_each_other(node, [&](uint32_t other) {
                links_.break_link(node, other);
                links_.break_link(other, node);
            });
        case Event::Kill:
            return sites_[node]->crash(time, random_.chance(1, 2));
        case Event::Pause:
            return stage_.stand_still(node, stage_.now() + time);
        case Event::Partition:
            for_each_other(node, [&](uint32_t other) { links_.cut_both(node, other); });
            (void)pass(time);
            return links_.heal();
        case Event::Outage:
            for (const auto& site : sites_)
                site->crash(time + random_.below(kSecond_us), random_.chance(1, 2));
            return;
    }
}

void Events::restart_in_turn(uint32_t spared, const Work& when_whole) {
    for_each_other(spared, [&](uint32_t node) {
        if (stage_.broken()) return;
        sites_[node]->stop(around(random_, 2 * kTick_us));
        if (await_whole()) when_whole();
    });
}

void Events::for_each_other(uint32_t node, const std::function<void(uint32_t)>& visit) const {
    for (uint32_t other = 0; other < stage_.plan.nodes; ++other) {
        if (other != node && stage_.present(other)) visit(other);
    }
}

bool Events::whole() const {
    for (uint32_t node = 0; node < stage_.plan.nodes; ++node) {
        if (!stage_.present(node)) continue;
        Site& site = *sites_[node];
        if (!site.serves() || site.process()->loops()->draining()) return false;
        if (stage_.asleep(node) || !site.process()->leases_valid()) return false;
    }
    for (uint32_t shard = 0; shard < stage_.plan.shards; ++shard) {
        if (world_.leader(ShardId(shard)) == nullptr) return false;
    }
    return changes_.unfinished().empty();
}

// For some ticks, in which clients notice what they have lost.
bool Events::await_whole() {
    Micros since = stage_.now();
    return world_.until([&] {
        if (!whole()) since = stage_.now();
        return stage_.now() >= since + 3 * kTick_us;
    });
}

std::string Events::await_none(const std::function<std::string()>& fault,
                               const std::function<uint64_t()>& progress) {
    constexpr Micros kPatience_us = 20 * kSecond_us;
    const Micros end = stage_.now() + 30 * kPatience_us;  // endless repeats look like progress
    Micros by = stage_.now() + kPatience_us;
    uint64_t done = progress();
    std::string what = fault();
    while (!what.empty() && stage_.now() < std::min(by, end) && pass(2 * kTick_us)) {
        const uint64_t before = std::exchange(done, progress());
        if (done != before) by = stage_.now() + kPatience_us;
        what = fault();
    }
    return what;
}

bool Events::pass(Micros time) {
    const Micros end = stage_.now() + time;
    while (stage_.now() < end && !stage_.broken())
        stage_.step();
    return !stage_.broken();
}

uint64_t Events::elections() const {
    uint64_t sum = 0;
    for (const auto& site : sites_) {
        for (uint32_t shard = 0; site->serves() && shard < stage_.plan.shards; ++shard) {
            if (const auto* group = site->process()->group(cluster::group_of(ShardId(shard))))
                sum += group->term().value();
        }
    }
    return sum;
}

Drops Events::counted_drops() const {
    DropCounters sum;
    for (const auto& site : sites_)
        sum += site->drops();
    // Nobody reports a drop whose leader failed between proposing and applying it.
    if (failed_) sum.reported += sum.applied;
    return sum.reported;
}

uint64_t Events::stored_messages() const {
    uint64_t sum = 0;
    for (const auto& site : sites_) {
        for (uint32_t shard = 0; site->serves() && shard < stage_.plan.shards; ++shard) {
            if (site->process()->group(cluster::group_of(ShardId(shard))) == nullptr) continue;
            const cluster::ShardRunner& runner = site->process()->shard(ShardId(shard));
            if (!runner.loaded()) continue;
            const cluster::ShardCounts counts = runner.state().counts();
            sum += counts.queued_messages + counts.group_messages + counts.outbox;
        }
    }
    return sum;
}

}  // namespace quorate::sim::whole
