#include "tests/sim/whole/faults.h"

#include <fmt/format.h>

#include "cluster/group/group_ids.h"

namespace quorate::sim::whole {

Faults::Faults(Stage& stage, Links& links, Sites& sites)
    : stage_(stage), links_(links), sites_(sites), random_(stage.random("faults")) {}

void Faults::begin() {
    plan(stage_.plan.crash_every_us, &Faults::crash);
    plan(stage_.plan.pause_every_us, &Faults::pause);
    plan(stage_.plan.partition_every_us, &Faults::partition);
    plan(stage_.plan.break_every_us, &Faults::break_link);
    if (stage_.plan.seed % 5 == 2 && stage_.plan.mistake == Mistake::None)
        plan(stage_.plan.pause_every_us, &Faults::slow_disk);
}

void Faults::plan(Micros every, void (Faults::*fault)()) {
    if (every == 0) return;
    stage_.after(around(random_, every), [this, every, fault] {
        if (over_) return;
        (this->*fault)();
        plan(every, fault);
    });
}

void Faults::crash() {
    const uint32_t node = any_node();
    const Micros down =
        random_.chance(1, 2) ? random_.below(kSecond_us) : random_.below(10 * kSecond_us);
    sites_[node]->crash(down + 1, random_.chance(1, 2));
}

void Faults::pause() {
    const uint32_t node = any_node();
    Process* process = sites_[node]->process();
    if (process == nullptr || stage_.asleep(node)) return;
    const Micros most = random_.chance(1, 2) ? 500'000 : stage_.plan.pause_max_us;
    const Micros time = 1000 + random_.below(most);
    ++stage_.counts[Count::Pauses];
    bool leads = false;
    for (uint32_t shard = 0; shard < stage_.plan.shards; ++shard)
        leads = leads || process->leads(cluster::group_of(ShardId(shard)));
    if (leads && process->leases_valid()) ++stage_.counts[Count::OwnerPaused];
    if (stage_.tracing()) {
        stage_.note(fmt::format("node {} stands still for {} us", node + 1, time));
    }
    stage_.stand_still(node, stage_.now() + time);
}

// Always of the same node, so that a majority stays fast.
void Faults::slow_disk() {
    const auto node = static_cast<uint32_t>(stage_.plan.seed / 5 % stage_.plan.nodes);
    sites_[node]->disk().slow_down(random_.chance(1, 4) ? 0 : Micros{50'000} << random_.below(6));
}

void Faults::partition() {
    // That mistake needs one that lasts.
    if (stage_.plan.mistake == Mistake::Pretended && partition_ > 0) return;
    links_.heal();
    const uint32_t nodes = stage_.plan.nodes;
    const uint32_t one = any_node();
    const uint64_t kind = random_.below(4);
    const uint64_t half = kind == 0 ? uint64_t{1} << one : random_.below(uint64_t{1} << nodes);
    for (uint32_t a = 0; a < nodes; ++a) {
        for (uint32_t b = 0; b < nodes; ++b) {
            if (a == b || (half >> a & 1U) == (half >> b & 1U)) continue;
            // Halves that share a node; one that is not heard.
            if (kind == 2 && (a == one || b == one)) continue;
            if (kind == 3 && (half >> a & 1U) != 0) continue;
            links_.cut(a, b);
        }
    }
    ++stage_.counts[Count::Partitions];
    const uint32_t number = ++partition_;
    if (stage_.tracing()) {
        stage_.note(fmt::format("partition of kind {}, set {:#x}, node {}", kind, half, one + 1));
    }
    stage_.after(100'000 + random_.below(stage_.plan.partition_max_us), [this, number] {
        if (number != partition_ || over_) return;
        stage_.note("the partition is over");
        links_.heal();
    });
}

void Faults::break_link() {
    const uint32_t from = any_node();
    const uint32_t to = any_node();
    if (from != to) links_.break_link(from, to);
}

void Faults::heal() {
    over_ = true;
    links_.heal();
    for (uint32_t node = 0; node < stage_.plan.nodes; ++node)
        stage_.stand_still(node, 0);
    for (const auto& site : sites_) {
        site->disk().slow_down(0);
        site->start();
    }
}

}  // namespace quorate::sim::whole
