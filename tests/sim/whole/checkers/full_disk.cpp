#include "tests/sim/whole/checkers/full_disk.h"

#include <string>

#include "proto/base/hash.h"
#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/node/site.h"

namespace quorate::sim::whole {

void check_full_disk(const Epilogue& world, Links& links, Sites& sites) {
    Stage& stage = world.stage;
    const std::string topic = "$disk/value";
    const ShardId shard = shard_of(topic, stage.plan.shards);
    const auto pass = [&](Micros time) {
        return world.until([&stage, end = stage.now() + time] { return stage.now() >= end; });
    };
    const auto fill = [&sites](uint64_t percent) {
        for (const auto& site : sites)
            site->disk().fill(percent);
    };
    fill(92);
    if (!pass(3 * kSecond_us)) return;
    if (!world.until([&] { return world.leader(shard) != nullptr; })) return;
    uint32_t owner = 0;
    while (sites[owner].get() != world.leader(shard))
        ++owner;
    const uint32_t at = (owner + 1) % stage.plan.nodes;
    Guest writer(stage, world.lines, "disk-writer");
    writer.set_retrying(false);
    writer.connect(at, 0);
    if (!world.until([&] { return writer.idle(); })) return;
    links.cut_publishes(owner, at);
    writer.retain(topic, "refused");
    writer.retain(topic, "");
    if (!pass(2 * kTick_us)) return;
    fill(10);
    if (!pass(3 * kTick_us)) return;  // DiskWatch::kPeriod
    sites[owner]->crash(kTick_us, false);
    // Until the cut stream has ended, with the answers that it held back.
    if (!pass(4 * kSecond_us)) return;
    links.heal();
    if (!world.until([&] { return writer.idle(); })) return;

    Guest reader(stage, world.lines, "disk-reader");
    reader.connect(at, 0);
    reader.subscribe(topic);
    if (!world.until([&] { return reader.idle(); }) || !pass(2 * kSecond_us)) return;
    if (reader.heard("refused") != nullptr)
        stage.violate("M5: a retained write that a full disk refused outlives its deletion");
    if (writer.granted() == 0) stage.violate("G10: a full disk refuses a retained deletion");
}

}  // namespace quorate::sim::whole
