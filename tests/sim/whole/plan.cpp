#include "tests/sim/whole/plan.h"

#include <fmt/format.h>

#include "tests/sim/kernel/named_random.h"

namespace quorate::sim::whole {
namespace {

constexpr uint32_t kDrawnNodesMax = 7;

void draw_sizes(Plan& plan, Random& random) {
    plan.nodes = one_of(random, {3U, 3U, 3U, 5U});
    plan.workers = one_of(random, {1U, 2U});
    plan.loops = one_of(random, {1U, 1U, 2U});
    plan.shards = one_of(random, {1U, 2U, 4U});
    plan.delay_spread_us = one_of(random, {100U, 1'000U, 20'000U});
    plan.sync_spread_us = one_of(random, {100U, 2'000U, 50'000U});
    plan.lazy_us = one_of(random, {20U, 100U, 2'000U});
    plan.flush_every_us = one_of(random, {200'000U, 1'000'000U, 10'000'000U});
    plan.queue_bytes = one_of<std::size_t>(random, {2'000U, 1U << 20U, 1U << 20U});
    plan.fragment_bytes = plan.seed % 3 == 2 ? 48 : 0;
    plan.link_interval_us = plan.seed % 7 == 3 ? 4'000 : 0;
    plan.drift = one_of(random, {0U, 0U, 20U});
    plan.clients = one_of(random, {3U, 6U, 9U});
    plan.topics = one_of(random, {1U, 4U, 8U});
    plan.retained = one_of(random, {0U, 1U, 3U});
    plan.wills = random.chance(2, 3);
    plan.window = one_of(random, {1U, 4U, 16U});
    plan.receive_maximum = one_of(random, {1U, 4U, 64U});
    plan.think_us = one_of(random, {20'000U, 50'000U, 200'000U});
    plan.subscribes = one_of(random, {0U, 2U, 6U});
    plan.leaves = one_of(random, {0U, 1U, 3U});
}

void draw_faults(Plan& plan, Random& random) {
    if (random.chance(1, 10)) return;
    if (random.chance(1, 2)) {
        plan.crash_every_us = one_of(random, {3 * kSecond_us, 8 * kSecond_us, 15 * kSecond_us});
    }
    if (random.chance(1, 2)) {
        plan.pause_every_us = one_of(random, {kSecond_us, 5 * kSecond_us});
        plan.pause_max_us = one_of(random, {kSecond_us, 5 * kSecond_us, 60 * kSecond_us});
    }
    if (random.chance(1, 2)) {
        plan.partition_every_us = one_of(random, {4 * kSecond_us, 10 * kSecond_us});
        plan.partition_max_us = one_of(random, {2 * kSecond_us, 15 * kSecond_us});
    }
    if (random.chance(1, 2)) plan.break_every_us = one_of(random, {200'000U, 2'000'000U});
}

bool is_paced(uint64_t seed) {
    return seed % 9 == 6;
}

// Each by a generator of its own, so that a seed keeps the rest of its plan.
void draw_features(Plan& plan) {
    Random nodes = named_random(plan.seed, "nodes");
    if (nodes.chance(1, 4)) plan.nodes = one_of(nodes, {4U, 6U, kDrawnNodesMax});
    if (plan.seed % 11 < 4) plan.zones = plan.seed % 11 == 0 ? 2 : 3;
    Random takeovers = named_random(plan.seed, "takeovers");
    plan.takeovers = one_of(takeovers, {0U, 1U, 3U});
    plan.expiry = named_random(plan.seed, "expiry").chance(1, 4);
    plan.rules = named_random(plan.seed, "rules").chance(1, 3);
    Random members = named_random(plan.seed, "members");
    if (members.chance(1, 2))
        plan.members = one_of(members, {Members::Durable, Members::InMemory, Members::Both});
    plan.flow = plan.seed % 3 == 0;
    // It is dear, so it is rare, and not left to chance.
    plan.wrap = plan.seed % 200 == 20;
    plan.ordered = named_random(plan.seed, "ordered").chance(1, 3);
    plan.order_story =
        !plan.expiry && !plan.wrap && named_random(plan.seed, "order story").chance(1, 2);
    // None of them changes a seed of regressions.txt that is older than they are.
    plan.mqtt3 = plan.seed % 19 < 10;
    plan.large = plan.seed % 13 == 1;
    plan.paced = is_paced(plan.seed);
    // Rules would deny its monitor, and budgets evict it.
    plan.events = plan.seed % 29 >= 14 && plan.seed % 29 < 20 && !plan.rules && !plan.flow;
    // Its heirs have no user, and no event has announced them.
    if (plan.seed % 5 == 4 && !plan.rules && !plan.events) {
        plan.old_rules = static_cast<cluster::ShardRules>(
            named_random(plan.seed, "old rules")
                .below(static_cast<uint8_t>(cluster::kFloorShardRules)));
    }
}

// With one shard a group would have no part but its home.
void draw_spreading(Plan& plan) {
    Random random = named_random(plan.seed, "spreading");
    if (!random.chance(2, 3)) return;
    plan.limits.spread_period_ms = plan.backlog ? 1 : one_of(random, {1U, 1'000U, 4'000U});
    if (plan.shards == 1) plan.shards = 3;
}

void draw_bounds(Plan& plan) {
    Random random = named_random(plan.seed, "bounds");
    if (!random.chance(1, 2)) return;
    SmallBounds& bounds = plan.bounds;
    bounds.step_limit = one_of(random, {0U, 2U, 8U});
    bounds.tail_cache_bytes = one_of(random, {0U, 256U});
    // The others slow down or refuse, which only the random clients are prepared for.
    if (plan.backlog || plan.wrap || plan.flow || plan.order_story || plan.expiry || plan.rules)
        return;
    plan.limits.outbox_window = one_of(random, {2U, 8U});
    bounds.entry_bytes = one_of(random, {0U, 100U});
    bounds.loop_publishes = one_of(random, {0U, 4U, 16U});
    bounds.lane_commands = one_of(random, {0U, 4U, 8U});
    bounds.copies = one_of(random, {0U, 2U, 8U});
}

std::string describe_bounds(const SmallBounds& bounds) {
    return fmt::format(
        "small bounds: steps {}, tail cache {}, entry {}, publishes {}, lane {}, copies {}",
        bounds.step_limit, bounds.tail_cache_bytes, bounds.entry_bytes, bounds.loop_publishes,
        bounds.lane_commands, bounds.copies);
}

void draw_changes(Plan& plan) {
    Random random = named_random(plan.seed, "changes");
    uint32_t members = plan.nodes;
    while (plan.changes.size() < 4) {
        const Change change =
            one_of(random, {Change::Join, Change::Drain, Change::Decommission, Change::Replace});
        if (change == Change::Join || change == Change::Replace) {
            if (plan.nodes == kDrawnNodesMax) continue;
            ++plan.nodes;
            ++plan.newcomers;
            if (change == Change::Join) ++members;
        } else if (change == Change::Decommission) {
            if (members == plan.factor) continue;
            --members;
        }
        plan.changes.push_back(change);
    }
}

// A mistake gets what it needs to show, and no epilogue that could not notice it.
void make_room_for_mistake(Plan& plan) {
    plan.expiry = plan.wrap = plan.flow = plan.mqtt3 = plan.paced = plan.events = false;
    plan.old_rules.reset();
    plan.large = plan.mistake == Mistake::Corrupted;
    plan.ordered = plan.mistake == Mistake::Unordered;
    plan.order_story =
        plan.mistake >= Mistake::UnorderedQos0 && plan.mistake <= Mistake::TransferUndrained;
    plan.rules =
        plan.mistake >= Mistake::QueueUnchecked && plan.mistake <= Mistake::RulesAnsweredEarly;
    const bool shared = plan.mistake == Mistake::SharedTwice || plan.mistake == Mistake::SharedLost;
    plan.members = shared ? Members::Durable : Members::None;
    if (plan.mistake != Mistake::Pretended) return;
    // A node has to stay alone for longer than a publish may wait.
    plan.partition_every_us = 2 * kSecond_us;
    plan.partition_max_us = 60 * kSecond_us;
    plan.crash_every_us = 0;
}

std::string describe_backlog(const Plan& plan) {
    const NodeLimits& limits = plan.limits;
    return fmt::format(
        "backlog run of seed {}: {} nodes, {} workers, {} loops, {} shards, delay {}+{} us, sync "
        "{}+{} us, queue {} bytes, max inflight {}, outbox of {} with a window of {}, strategy {}, "
        "handover on disconnect {}, spread period {} ms",
        plan.seed, plan.founders(), plan.workers, plan.loops, plan.shards, plan.delay_us,
        plan.delay_spread_us, plan.sync_us, plan.sync_spread_us, plan.queue_bytes,
        limits.max_inflight, limits.outbox_entries, limits.outbox_window,
        static_cast<int>(limits.strategy), limits.handover_on_disconnect, limits.spread_period_ms);
}

}  // namespace

const char* to_string(Mistake mistake) {
    static constexpr const char* kMistakeNames[kMistakes] = {
        "none",
        "QoS 2 delivered twice",
        "an acknowledged message lost",
        "two messages swapped",
        "an older retained message after a newer one",
        "a will after DISCONNECT",
        "a subscription that stays after UNSUBACK",
        "a packet identifier used again before it was released",
        "a connection that goes on after it was taken over",
        "a will although its session was resumed within the delay",
        "success without a quorum",
        "QoS 2 delivered twice to a group",
        "a message of a group lost",
        "ordered topics whose messages do not wait for each other",
        "ordered topics whose QoS 0 waits for no receipt",
        "a connection that does not wait for its client's earlier will",
        "a leadership transfer without a drain",
        "a queue replayed without asking the rules",
        "a retained message read without asking the rules",
        "a live message delivered without asking the rules",
        "a member of a group served without asking the rules",
        "a publish taken without asking the rules",
        "a will published without asking the rules",
        "rules answered before they are obeyed",
        "a large payload with a wrong byte",
    };
    return kMistakeNames[static_cast<std::size_t>(mistake)];
}

Plan draw_plan(uint64_t seed, uint32_t seconds, Mistake mistake) {
    Plan plan;
    plan.seed = seed;
    plan.mistake = mistake;
    plan.seconds = seconds;
    Random random = named_random(seed, "plan");
    draw_sizes(plan, random);
    draw_faults(plan, random);
    draw_features(plan);
    if (mistake != Mistake::None) make_room_for_mistake(plan);
    if (mistake == Mistake::None && plan.members != Members::None) draw_spreading(plan);
    // The memory gate would take small items in fragments for large ones.
    if (plan.large) plan.fragment_bytes = 0;
    if (mistake == Mistake::None && seed % 4 == 1) draw_changes(plan);
    if (mistake == Mistake::None) draw_bounds(plan);
    return plan;
}

Plan draw_backlog_plan(uint64_t seed) {
    Plan plan;
    plan.seed = seed;
    Random random = named_random(seed, "backlog plan");
    draw_sizes(plan, random);
    plan.backlog = true;
    plan.paced = is_paced(seed);
    plan.seconds = plan.clients = 0;
    plan.newcomers = 1;
    plan.nodes = one_of(random, {3U, 3U, 3U, 4U, 5U}) + plan.newcomers;
    plan.mqtt3 = random.chance(1, 2);
    plan.large = random.chance(1, 16);
    plan.fragment_bytes = 0;
    plan.limits.max_inflight = one_of<uint16_t>(random, {20, 1024, 1024});
    plan.limits.outbox_window = one_of(random, {16U, 32U, 256U});
    if (random.chance(1, 3)) plan.limits.outbox_entries = 64;
    using Strategy = cluster::SharedStrategy;
    if (random.chance(1, 4)) {
        plan.limits.strategy = one_of(random, {Strategy::Random, Strategy::HashClientId,
                                               Strategy::HashTopic, Strategy::Sticky});
    }
    plan.limits.handover_on_disconnect = random.chance(1, 4);
    draw_spreading(plan);
    draw_bounds(plan);
    return plan;
}

std::string describe(const Plan& plan) {
    if (plan.backlog) return describe_backlog(plan) + ", " + describe_bounds(plan.bounds);
    static constexpr const char* kMembers[] = {"none", "durable", "in memory", "both"};
    return fmt::format(
        "seed {}: {} nodes, {} of them later, {} workers, {} loops, {} shards, {} clients, {} "
        "topics, {} retained, "
        "members {}, rules {}, wills {}, takeovers {}, window {}, "
        "receive maximum {}, think {} us, delay {}+{} us, sync {}+{} us, lazy {} us, flush every "
        "{} us, queue {} bytes, drift {}, crash every {}, pause every {} up to {}, partition every "
        "{} up to {}, break every {} us, MQTT 3 {}, large messages {}, {} zones, spread period {} "
        "ms, events {}, old rules {}, outbox window {}, {}",
        plan.seed, plan.nodes, plan.newcomers, plan.workers, plan.loops, plan.shards, plan.clients,
        plan.topics, plan.retained, kMembers[static_cast<std::size_t>(plan.members)], plan.rules,
        plan.wills, plan.takeovers, plan.window, plan.receive_maximum, plan.think_us, plan.delay_us,
        plan.delay_spread_us, plan.sync_us, plan.sync_spread_us, plan.lazy_us, plan.flush_every_us,
        plan.queue_bytes, plan.drift, plan.crash_every_us, plan.pause_every_us, plan.pause_max_us,
        plan.partition_every_us, plan.partition_max_us, plan.break_every_us, plan.mqtt3, plan.large,
        plan.zones, plan.limits.spread_period_ms, plan.events,
        plan.old_rules ? std::to_string(static_cast<int>(*plan.old_rules)) : "none",
        plan.limits.outbox_window, describe_bounds(plan.bounds));
}

}  // namespace quorate::sim::whole
