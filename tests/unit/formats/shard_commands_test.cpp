#include <set>
#include <variant>

#include "cluster/shard/command.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/formats/samples.h"

namespace quorate::cluster::formats {
namespace {

constexpr const char* kShardCommandsFile = "cdd5ea1/shard_commands.txt";

void add_command(GoldenLines& lines, const std::string& name, const CommandBody& body) {
    CommandHeader header;
    header.lane = sample_lane(LaneClass::Control);
    header.number = CommandNumber(6);
    header.token = 7;
    lines.push_back({name, {}});
    encode_command(lines.back().bytes, header, body);
}

void add_header_samples(GoldenLines& lines) {
    CommandHeader header;
    header.lane.lane_class = LaneClass::Leader;
    lines.push_back({"header.leader", {}});
    encode_command(lines.back().bytes, header, Tick{});
    header.lane = sample_lane(LaneClass::Publish);
    header.number = CommandNumber(6);
    header.fence = make<SourceFence>([&](auto& v) {
        v.source = ShardId(8);
        v.term = Term(9);
    });
    lines.push_back({"header.fenced", {}});
    encode_command(lines.back().bytes, header, Tick{});
}

void add_session_commands(GoldenLines& lines, std::string_view message) {
    Attach attach;
    attach.client_id = "client";
    attach.connection = sample_connection();
    add_command(lines, "Attach.plain", attach);
    attach.identity = "alice";
    attach.protocol_version = static_cast<mqtt::ProtocolVersion>(4);
    attach.clean_start = true;
    attach.session_expiry_s = 3600;
    attach.receive_maximum = 20;
    add_command(lines, "Attach.clean", attach);
    attach.will = make<WillRequest>([&](auto& v) {
        v.message = message;
        v.delay_s = 30;
    });
    add_command(lines, "Attach.will", attach);
    attach.no_new = true;
    add_command(lines, "Attach.no_new", attach);
    attach.adopts = true;
    add_command(lines, "Attach.adopts", attach);
    attach.given_up = true;
    add_command(lines, "Attach.given_up", attach);

    Detached detached;
    detached.session = SessionId(21);
    detached.epoch = Epoch(22);
    detached.highest_written = MessageNumber(23);
    for (const DetachHow how : {DetachHow::Normal, DetachHow::WithWill, DetachHow::Lost,
                                DetachHow::TakenOver, DetachHow::Kicked, DetachHow::Refused}) {
        detached.how = how;
        add_command(lines, "Detached." + std::to_string(static_cast<int>(how)), detached);
    }
    detached.new_expiry_s = 24;
    add_command(lines, "Detached.expiry", detached);
    add_command(lines, "EndSession", make<EndSession>([&](auto& v) { v.client_id = "client"; }));
    add_command(lines, "PurgeQueue", make<PurgeQueue>([&](auto& v) {
                    v.session = SessionId(21);
                    v.before = MessageNumber(25);
                }));
}

void add_subscription_commands(GoldenLines& lines, std::string_view message) {
    Subscribe subscribe;
    subscribe.session = SessionId(21);
    subscribe.epoch = Epoch(22);
    subscribe.shared_max = 26;
    subscribe.requests.push_back(make<SubscriptionRequest>([&](auto& v) {
        v.filter = "a/#";
        v.qos = mqtt::QoS::ExactlyOnce;
        v.no_local = true;
        v.retain_handling = static_cast<mqtt::RetainHandling>(1);
        v.subscription_id = 27;
        v.replay = true;
    }));
    subscribe.requests.push_back(make<SubscriptionRequest>([&](auto& v) {
        v.filter = "$share/g/b";
        v.retain_as_published = true;
    }));
    add_command(lines, "Subscribe", subscribe);
    add_command(lines, "Unsubscribe", make<Unsubscribe>([&](auto& v) {
                    v.session = SessionId(21);
                    v.epoch = Epoch(22);
                    v.filters = {"a/#", "b", "c/+"};
                }));

    Route route;
    route.filter = "a/+";
    route.best_qos = mqtt::QoS::AtLeastOnce;
    route.serial = RouteSerial(28);
    for (const Destination& destination :
         {Destination::to_shard(ShardId(1)), Destination::to_node(make_incarnation(NodeId(2), 3)),
          Destination::to_group(ShardId(4), "g/a/+"),
          Destination::to_session(ShardId(5), SessionId(6)),
          Destination::to_connection(sample_connection())}) {
        route.destination = destination;
        add_command(lines, "Route." + std::to_string(static_cast<int>(destination.kind)), route);
    }
    route.remove = true;
    add_command(lines, "Route.remove", route);
    Made made;
    made.routes.push_back(make<MadeRoute>([&](auto& v) {
        v.filter = "$share/g/b";
        v.member = SessionId(21);
        v.serial = RouteSerial(28);
    }));
    add_command(lines, "Made", made);

    Replay replay;
    replay.session = SessionId(21);
    replay.filter = "a/#";
    replay.id = sample_replay().id;
    replay.from.shard = ShardId(1);
    replay.from.after = "a/from";
    add_command(lines, "Replay.last", replay);
    replay.messages.assign(2, message);
    replay.next = make<Replay::Position>([&](auto& v) {
        v.shard = ShardId(2);
        v.after = "a/next";
    });
    add_command(lines, "Replay.page", replay);
}

void add_message_commands(GoldenLines& lines, std::string_view message) {
    Enqueue enqueue;
    enqueue.message = message;
    add_command(lines, "Enqueue.plain", enqueue);
    enqueue.source = sample_source();
    add_command(lines, "Enqueue.source", enqueue);
    enqueue.only = make<Restriction>([&](auto& v) {
        v.sessions = {SessionId(21), SessionId(31)};
        v.filter = "$share/g/b";
    });
    add_command(lines, "Enqueue.only", enqueue);

    EnqueueGroup group;
    group.group = "g/b";
    group.message = message;
    add_command(lines, "EnqueueGroup.plain", group);
    group.source = sample_source();
    add_command(lines, "EnqueueGroup.source", group);
    add_command(lines, "GroupPick", make<GroupPick>([&](auto& v) {
                    v.group = "g/b";
                    v.first.number = MessageNumber(32);
                    v.first.member = Destination::to_session(ShardId(5), SessionId(6));
                }));

    Ack ack;
    ack.session = SessionId(21);
    ack.epoch = Epoch(22);
    for (const AckKind kind :
         {AckKind::Puback, AckKind::PubrecOk, AckKind::PubrecError, AckKind::Pubcomp,
          AckKind::TooLarge, AckKind::Denied, AckKind::Expired}) {
        ack.items.push_back(make<AckItem>([&](auto& v) {
            v.number = MessageNumber(40 + ack.items.size());
            v.kind = kind;
        }));
    }
    add_command(lines, "Ack", ack);

    Retain retain;
    retain.message = message;
    add_command(lines, "Retain.plain", retain);
    retain.refusal = Retain::Refusal::Lasts;
    retain.source = sample_source();
    retain.source->stream.target = make<OutboxTarget>([&](auto& v) {
        v.kind = OutboxTargetKind::Publisher;
        v.shard = ShardId(3);
        v.node = make_incarnation(NodeId(1), 2);
        v.loop = LoopId(4);
    });
    add_command(lines, "Retain.lasts", retain);
    retain.refusal = Retain::Refusal::Decided;
    add_command(lines, "Retain.decided", retain);
}

void add_outbox_commands(GoldenLines& lines, std::string_view message) {
    add_command(lines, "OutboxPut", make<OutboxPut>([&](auto& v) {
                    v.session = SessionId(21);
                    v.epoch = Epoch(22);
                    v.packet_id = PacketId(33);
                    v.message = message;
                }));
    add_command(lines, "Release", make<Release>([&](auto& v) {
                    v.session = SessionId(21);
                    v.epoch = Epoch(22);
                    v.packet_id = PacketId(33);
                }));
    add_command(lines, "OutboxDone", make<OutboxDone>([&](auto& v) {
                    v.target = sample_target();
                    v.numbers = {OutboxNumber(34), OutboxNumber(35)};
                }));
    add_command(lines, "OutboxReturn", make<OutboxReturn>([&](auto& v) {
                    v.target.kind = OutboxTargetKind::Node;
                    v.target.node = make_incarnation(NodeId(2), 3);
                    v.numbers = {OutboxNumber(36), OutboxNumber(37)};
                }));
}

void add_upkeep_commands(GoldenLines& lines) {
    add_command(lines, "NodeDown",
                make<NodeDown>([&](auto& v) { v.incarnation = make_incarnation(NodeId(2), 3); }));
    add_command(lines, "Tick", Tick{});
    add_command(lines, "Void.plain", Void{});
    add_command(lines, "Void.refused", make<Void>([&](auto& v) { v.refused = true; }));
    // These apply to every shard without a SetLimits, so they are stored format.
    SetLimits set{kInitialLimits};
    add_command(lines, "SetLimits.defaults", set);
    set.limits = sample_limits();
    add_command(lines, "SetLimits.reject", set);
    set.limits.queue_full = QueuePolicy::DropNewest;
    set.limits.queue_qos0 = false;
    add_command(lines, "SetLimits.drop_newest", set);
}

TEST_CASE("Shard commands encode to the bytes of cdd5ea1", "[formats]") {
    const std::string message = flatten(full_message());
    GoldenLines lines;
    add_header_samples(lines);
    add_session_commands(lines, message);
    add_subscription_commands(lines, message);
    add_message_commands(lines, message);
    add_outbox_commands(lines, message);
    add_upkeep_commands(lines);
    check_golden(kShardCommandsFile, lines);
}

// The bytes hold every field, so with the test above this proves that each field is decoded.
TEST_CASE("All 22 shard commands of cdd5ea1 decode and encode to the same bytes", "[formats]") {
    std::set<std::size_t> kinds;
    for (const GoldenLine& line : read_golden(kShardCommandsFile)) {
        INFO(line.name);
        const auto command = decode_command(line.bytes);
        REQUIRE(command.ok());
        kinds.insert(command->body.index());
        std::string again;
        encode_command(again, command->header, command->body);
        CHECK(to_hex(again) == to_hex(line.bytes));
    }
    CHECK(kinds.size() == 22);
}

TEST_CASE("An Attach and a SetLimits of cdd5ea1 decode to their fields", "[formats]") {
    const std::string attach_bytes = golden_bytes(kShardCommandsFile, "Attach.will");
    const auto command = decode_command(attach_bytes);
    REQUIRE(command.ok());
    CHECK(command->header.lane == sample_lane(LaneClass::Control));
    CHECK(command->header.number == CommandNumber(6));
    const auto& attach = std::get<Attach>(command->body);
    CHECK(attach.client_id == "client");
    CHECK(attach.identity == "alice");
    CHECK(attach.session_expiry_s == 3600);
    CHECK(attach.receive_maximum == 20);
    CHECK(attach.connection == sample_connection());
    REQUIRE(attach.will.has_value());
    CHECK(attach.will->delay_s == 30);
    CHECK((mqtt::decode_message(attach.will->message) == full_message()));

    const auto set = decode_command(golden_bytes(kShardCommandsFile, "SetLimits.reject"));
    REQUIRE(set.ok());
    CHECK(std::get<SetLimits>(set->body).limits == sample_limits());
}

}  // namespace
}  // namespace quorate::cluster::formats
