#include "tests/sim/whole/checkers/legacy.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "proto/base/hash.h"
#include "proto/mqtt/message.h"
#include "tests/sim/whole/clients/guest.h"

namespace quorate::sim::whole {
namespace {

using namespace cluster;

constexpr uint32_t kLasting_s = 1'000'000;
constexpr std::array kPayloads = {"queued", "in the outbox", "picked", "in the group"};

bool has_heir(ShardId shard) {
    return shard.value() % 3 != 2;
}

// Returns a client ID, topic or group that begins with `prefix` and lives in that shard.
std::string name_in(ShardId shard, const Plan& plan, std::string_view prefix) {
    for (uint32_t number = 0;; ++number) {
        std::string name = fmt::format("{}{}", prefix, number);
        if (shard_of(name, plan.shards) == shard) return name;
    }
}

std::string flat(std::string_view topic, std::string_view payload,
                 mqtt::QoS qos = mqtt::QoS::AtLeastOnce) {
    mqtt::MessageView message;
    message.topic = topic;
    message.payload = payload;
    message.qos = qos;
    std::string bytes;
    mqtt::encode_message(bytes, message);
    return bytes;
}

}  // namespace

std::vector<std::string> legacy_commands(const Plan& plan, ShardId shard, const ShardState& state) {
    if (!has_heir(shard) || state.limits().has(kFloorShardRules)) return {};
    const std::string heir = name_in(shard, plan, "heir-");
    const auto session = state.session(heir);
    if (session && !session->connection) return {};
    std::vector<std::string> commands;
    const auto add = [&commands](const CommandBody& body) {
        CommandHeader header;
        header.lane = {kOldIncarnation, 0, LaneClass::Control};
        header.number = CommandNumber(commands.size() + 1);
        encode_command(commands.emplace_back(), header, body);
    };
    if (*plan.old_rules != ShardRules::Original) add(SetLimits{{.rules = *plan.old_rules}});
    Attach attach;
    attach.client_id = heir;
    attach.session_expiry_s = kLasting_s;
    attach.connection = {kOldIncarnation, LoopId(0), 0, 1};
    add(attach);
    if (!session) return commands;

    constexpr mqtt::QoS kQos = mqtt::QoS::AtLeastOnce;
    const std::string topic = name_in(shard, plan, "$legacy/");
    const std::string group = name_in(shard, plan, "heirs/$jobs-of-old/");
    const std::string shared = "$share/" + group;
    const std::string_view jobs = std::string_view(group).substr(group.find('/') + 1);
    const Destination member = Destination::to_session(shard, session->id);
    add(Subscribe{session->id, session->epoch, {{topic, kQos}, {shared, kQos}}});
    add(Route{topic, Destination::to_shard(shard), kQos, false, RouteSerial(1)});
    add(Route{shared, member, kQos, false, RouteSerial(1)});
    add(Enqueue{flat(topic, kPayloads[0]), {}, {}});
    add(OutboxPut{session->id, session->epoch, PacketId(1),
                  flat(topic, kPayloads[1], mqtt::QoS::ExactlyOnce)});
    add(EnqueueGroup{group, flat(jobs, kPayloads[2]), {}});
    add(EnqueueGroup{group, flat(jobs, kPayloads[3]), {}});
    add(GroupPick{group, {MessageNumber(1), member}});
    add(Detached{session->id, session->epoch, DetachHow::Normal, {}, {}});
    return commands;
}

void check_legacy(const Epilogue& world) {
    Stage& stage = world.stage;
    for (ShardId shard; shard.value() < stage.plan.shards; shard = shard.next()) {
        if (!has_heir(shard)) continue;
        Guest heir(stage, world.lines, name_in(shard, stage.plan, "heir-"));
        heir.connect(0, 0);
        const Micros by = stage.now() + 30 * kSecond_us;
        const auto has = [&heir](const char* payload) { return heir.heard(payload) != nullptr; };
        if (!world.until([&] { return std::ranges::all_of(kPayloads, has) || stage.now() > by; }))
            return;
        for (const char* const payload : kPayloads) {
            const auto times = std::ranges::count(heir.heard(), payload, &Guest::Heard::payload);
            // QoS 1 comes again on another connection.
            if (times >= 1 && times <= heir.connections()) continue;
            return stage.violate(fmt::format("M{}: what an earlier release left {} came {} times",
                                             times == 0 ? 1 : 2, payload, times));
        }
        heir.leave();
        if (!world.until([&heir] { return heir.idle(); })) return;
        ++stage.counts[Count::LegaciesDelivered];
    }
}

}  // namespace quorate::sim::whole
