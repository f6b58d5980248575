#include "tests/sim/whole/checkers/conservation.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "proto/base/hash.h"
#include "tests/sim/whole/checkers/ledger.h"

namespace quorate::sim::whole {
namespace {

using cluster::ShardCounts;

ShardCounts expected_in(ShardId shard, const std::vector<KnownSession>& known, uint32_t shards) {
    ShardCounts out;
    for (const KnownSession& session : known) {
        if (session.member && shard_of(kSharedGroup, shards) == shard) out.groups = 1;
        if (shard_of(session.id, shards) != shard) continue;
        ++out.sessions;
        ++out.attached;
        if (!session.durable) continue;
        ++out.durable_sessions;
        out.subscriptions += session.subscriptions;
    }
    return out;
}

std::string compare(const ShardCounts& is, const ShardCounts& expected) {
    const struct {
        const char* name;
        uint64_t ShardCounts::*count;
    } kCounts[] = {
        {"sessions", &ShardCounts::sessions},
        {"durable sessions", &ShardCounts::durable_sessions},
        {"attached sessions", &ShardCounts::attached},
        {"subscriptions", &ShardCounts::subscriptions},
        {"queued messages", &ShardCounts::queued_messages},
        {"queued bytes", &ShardCounts::queued_bytes},
        {"pending wills", &ShardCounts::wills_pending},
        {"entries in the outbox", &ShardCounts::outbox},
        {"bytes in the outbox", &ShardCounts::outbox_bytes},
        {"shared groups", &ShardCounts::groups},
        {"messages of shared groups", &ShardCounts::group_messages},
    };
    for (const auto& each : kCounts) {
        if (is.*each.count == expected.*each.count) continue;
        return fmt::format("{} {} instead of {}", is.*each.count, each.name, expected.*each.count);
    }
    return "";
}

// Identifiers of QoS 2 that clients have long released.
std::string received_ids(const cluster::ShardState& state, const std::vector<KnownSession>& known) {
    for (const KnownSession& session : known) {
        const auto view = state.session(session.id);
        if (!view || !session.durable) continue;
        for (uint32_t id = 1; id <= session.last_packet_id; ++id) {
            if (!state.has_received(view->id, PacketId(static_cast<uint16_t>(id)))) continue;
            return fmt::format("identifier {} of {} is not free", id, session.id);
        }
    }
    return "";
}

const cluster::ShardState* led_state(ShardId shard, const std::vector<Process*>& nodes) {
    const auto leads = std::ranges::find_if(
        nodes, [shard](Process* node) { return node->leads(cluster::group_of(shard)); });
    return leads == nodes.end() ? nullptr : &(*leads)->shard(shard).state();
}

// A part exists only while its group is spread, and has the members that the home assigns to it.
std::string in_part(ShardId shard, const Plan& plan, const std::vector<Process*>& nodes) {
    const ShardId home = shard_of(kSharedGroup, plan.shards);
    if (led_state(home, nodes) == nullptr) return "no leader at the group's home";
    const auto group = led_state(home, nodes)->group(kSharedGroup);
    const auto part = led_state(shard, nodes)->group(kSharedGroup);
    if (!group || group->role != cluster::GroupRole::Home)
        return part && shard != home ? "a part of a group that is not spread" : "";
    std::set<cluster::Destination> assigned;
    for (const cluster::GroupMember& each : group->members) {
        if (cluster::part_of(each, home, {plan.shards, 0}) == shard) assigned.insert(each.member);
    }
    std::size_t listed = 0;
    for (std::size_t i = 0; i < group->parts.size(); ++i)
        listed += group->parts.at(i).shard == shard ? group->parts.at(i).members : 0;
    if (listed != assigned.size()) return "a part that the group's route lists wrongly";
    std::set<cluster::Destination> served;
    for (std::size_t i = 0; part && i < part->members.size(); ++i)
        served.insert(part->members[i].member);
    return shard == home || served == assigned ? "" : "a part with other members than its home's";
}

std::string in_shard(ShardId shard, const std::vector<KnownSession>& known, const Plan& plan,
                     const std::vector<Process*>& nodes) {
    const GroupId group = cluster::group_of(shard);
    const auto leads =
        std::ranges::find_if(nodes, [&](Process* node) { return node->leads(group); });
    if (leads == nodes.end()) return "no leader";
    const cluster::ShardState& state = (*leads)->shard(shard).state();
    if (auto what = compare(state.counts(), expected_in(shard, known, plan.shards));
        !what.empty()) {
        return what;
    }
    if (auto what = received_ids(state, known); !what.empty()) return what;
    if (!state.wanted_routes(RouteSerial(), 1).empty()) return "a route or part that is owed";
    if (auto what = in_part(shard, plan, nodes); !what.empty()) return what;
    const LogIndex applied = (*leads)->group(group)->applied();
    for (Process* node : nodes) {
        const cluster::Group* copy = node->group(group);
        if (copy == nullptr) continue;
        if (copy->applied() != applied) return "a replica that lags behind";
        if (node->shard(shard).state().digest() != state.digest()) {
            return "R4: replicas that hold different states";
        }
    }
    return "";
}

std::string in_threads(Process& node) {
    std::string what;
    node.for_each_router([&](const cluster::WorkerRouter& router) {
        const std::size_t open = router.owner().in_progress() + router.owner().held();
        if (open > 0) what = fmt::format("an owner with {} publishes under way", open);
    });
    for (uint32_t loop = 0; loop < node.loops()->count(); ++loop) {
        broker::FrontEnd& front_end = node.loops()->front_end(loop);
        const std::size_t commands = front_end.sessions().waiting();
        const std::size_t publishes = front_end.publishes().waiting();
        if (commands + publishes == 0) continue;
        what = fmt::format("a loop that waits for {} sessions' commands and {} publishes", commands,
                           publishes);
    }
    return what;
}

}  // namespace

std::string difference(const std::vector<KnownSession>& known, const Plan& plan,
                       const std::vector<Process*>& nodes) {
    for (uint32_t s = 0; s < plan.shards; ++s) {
        const std::string what = in_shard(ShardId(s), known, plan, nodes);
        if (!what.empty()) return fmt::format("shard {} has {}", s, what);
    }
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        const std::string what = in_threads(*nodes[i]);
        if (!what.empty()) return fmt::format("node {} has {}", i + 1, what);
    }
    return "";
}

}  // namespace quorate::sim::whole
