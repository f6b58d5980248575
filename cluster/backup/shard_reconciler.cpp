#include "cluster/backup/shard_reconciler.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "cluster/backup/offline_shard.h"
#include "cluster/group/group_ids.h"
#include "cluster/shard/producers.h"
#include "cluster/topics/route_records.h"
#include "cluster/topics/state_key.h"

namespace quorate::cluster {
namespace {

using MemberKey = std::tuple<Destination, mqtt::QoS, RouteSerial>;

std::set<MemberKey> durable_members(const std::vector<GroupMember>& members) {
    std::set<MemberKey> out;
    for (const GroupMember& each : members) {
        if (each.durable()) out.emplace(each.member, each.qos, each.serial);
    }
    return out;
}

Status apply_own(ShardState& state, const CommandBody& body, storage::StateBatch& batch) {
    CommandHeader header;
    header.lane = {kImporter, 0, LaneClass::Leader};
    std::string command;
    encode_command(command, header, body);
    Actions actions;
    return state.apply(state.now(), command, batch, actions);
}

// Replaces a shared group's durable members. It uses ordinary commands, so that the state machine
// also updates the group's own route.
Status replace_members(ShardState& state, const std::string& group,
                       const std::vector<GroupMember>& members, storage::StateBatch& batch) {
    const auto found = state.group(group);
    const auto before = found ? durable_members(found->members) : std::set<MemberKey>();
    const auto after = durable_members(members);
    if (before == after) return {};
    const std::string filter = "$share/" + group;
    const RouteSerial latest(UINT64_MAX);
    // A group loses its queue as soon as it has no member, so a stand-in joins during the changes.
    const Destination stand_in = Destination::to_session(ShardId(), SessionId(UINT64_MAX));
    std::vector<Route> changes{{filter, stand_in, mqtt::QoS::AtMostOnce, false, RouteSerial(1)}};
    for (const auto& [member, qos, serial] : before) {
        if (!after.contains({member, qos, serial}))
            changes.push_back({filter, member, qos, true, latest});
    }
    for (const auto& [member, qos, serial] : after)
        changes.push_back({filter, member, qos, false, serial});
    changes.push_back({filter, stand_in, mqtt::QoS::AtMostOnce, true, latest});

    for (const Route& change : changes) {
        if (Status applied = apply_own(state, change, batch); !applied.ok()) return applied;
    }
    return {};
}

// The part of a spread group and its home shard may disagree on whether the other exists. So
// all parts return their backlog and end, and the homes create new ones.
Status dissolve_parts(ShardState& state, storage::StateBatch& batch) {
    for (const std::string& group : state.groups()) {
        const GroupRole role = state.group_queue(group).role;
        Status status;
        if (role == GroupRole::Home) status = apply_own(state, SpreadGroup{group}, batch);
        if (role == GroupRole::Part)
            status = apply_own(state, ReturnBacklog{group, UINT32_MAX}, batch);
        if (role == GroupRole::Part && status.ok())
            status = apply_own(state, SetPart{group}, batch);
        if (!status.ok()) return status;
    }
    return {};
}

}  // namespace

Status ShardReconciler::survey(const ShardState& state, const storage::StateStore& store) {
    state.for_each_kept_route([this](const WantedRoute& each) {
        if (each.member == SessionId() || each.part) return;
        const Route& route = each.route;
        members_[each.shard][std::string(*shared_group_of(route.filter))].push_back(
            {route.destination, route.best_qos, route.serial, 0, route.settings});
    });
    state.for_each_received([this](OutboxStream stream, OutboxNumber highest) {
        OutboxTarget& target = stream.target;
        if (target.kind == OutboxTargetKind::Publisher || target.kind == OutboxTargetKind::Node)
            return;
        // A Retained record holds numbers of the sender's stream to the topic's owner.
        if (target.kind == OutboxTargetKind::Retained) target.kind = OutboxTargetKind::Topic;
        OutboxNumber& known = received_[stream.source][target];
        known = std::max(known, highest);
    });
    Producers producers;
    if (Status loaded = producers.load(store); !loaded.ok()) return loaded;
    std::vector<Incarnation> heard = state.attached_incarnations();
    for (const auto& [node, first_up] : producers.first_up())
        heard.push_back(first_up);
    for (const Incarnation each : heard) {
        highest_node_ = std::max(highest_node_, node_of(each));
        highest_start_ = std::max(highest_start_, static_cast<uint32_t>(each.value()));
    }
    return {};
}

Status ShardReconciler::repair(ShardId shard, ShardState& state, storage::StateStore& store) {
    storage::StateBatch batch;
    for (const auto& [target, highest] : received_[shard])
        state.skip_outbox_numbers(target, highest);
    if (Status dissolved = dissolve_parts(state, batch); !dissolved.ok()) return dissolved;
    Members members = std::move(members_[shard]);
    for (const std::string& group : state.groups())
        members.try_emplace(group);
    for (const auto& [group, durable] : members) {
        if (Status replaced = replace_members(state, group, durable, batch); !replaced.ok())
            return replaced;
    }
    state.for_each_kept_route([this](const WantedRoute& each) {
        if (each.member != SessionId()) return;
        const Route& route = each.route;
        const GroupId at =
            each.at == WantedRoute::At::Shard ? group_of(each.shard) : kWildcardsGroup;
        routes_[at].emplace_back(route.filter,
                                 RouteEntry{route.destination, route.best_qos, route.serial,
                                            route.selector, route.parts});
    });
    state.end_entry(batch);
    return store.write(batch);
}

Status ShardReconciler::write_routes(GroupId group, storage::StateStore& store) {
    storage::StateBatch batch;
    batch.remove_range(StateKey(Family::Route).view(), family_end(Family::Route));
    for (const auto& [filter, route] : routes_[group])
        put_route(batch, filter, route);
    routes_.erase(group);
    return store.write(batch);
}

}  // namespace quorate::cluster
