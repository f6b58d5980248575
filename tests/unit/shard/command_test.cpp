#include "cluster/shard/command.h"

#include "proto/base/environment.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::testing {
namespace {

CommandHeader header() {
    CommandHeader header;
    header.lane = {make_incarnation(NodeId(3), 4), 5, LaneClass::Publish};
    header.number = CommandNumber(6);
    header.token = 7;
    header.fence = SourceFence{ShardId(8), Term(9)};
    return header;
}

OutboxSource example_source() {
    OutboxSource source;
    source.stream = {ShardId(1), Generation(2), {OutboxTargetKind::Group, ShardId(3), {}}};
    source.number = OutboxNumber(5);
    source.high = OutboxNumber(4);
    source.unfinished = {OutboxNumber(2), OutboxNumber(3)};
    return source;
}

std::vector<CommandBody> examples_below_level17() {
    const ConnectionRef connection{make_incarnation(NodeId(1), 2), LoopId(3), 4, 5};
    const OutboxSource source = example_source();
    OutboxSource publisher;
    publisher.stream.target = {OutboxTargetKind::Publisher, ShardId(3),
                               make_incarnation(NodeId(4), 5), LoopId(6)};
    publisher.number = OutboxNumber(7);
    Attach attach;
    attach.client_id = "c";
    attach.identity = "i";
    attach.given_up = true;
    attach.will = WillRequest{"message", 5};
    attach.connection = connection;
    attach.facts = ClientFacts{"n", "a", "l", 60};
    Subscribe subscribe{SessionId(1), Epoch(2), {{"a/b", mqtt::QoS::ExactlyOnce, true, true}}, 7};
    Detached detached;
    detached.new_expiry_s = 9;
    detached.cause = DisconnectCause::KeepAlive;
    const Destination member = Destination::to_connection(connection);
    return {attach,
            detached,
            subscribe,
            Unsubscribe{SessionId(1), Epoch(2), {"a", "b"}},
            Enqueue{"message", source, Restriction{{SessionId(1)}, "f"}},
            EnqueueGroup{"g/f", "message", publisher},
            Ack{SessionId(1), Epoch(2), {{MessageNumber(3), AckKind::Pubcomp}}},
            OutboxPut{SessionId(1), Epoch(2), PacketId(3), "message"},
            Release{SessionId(1), Epoch(2), PacketId(3)},
            Retain{"message"},
            OutboxDone{{OutboxTargetKind::Topic, ShardId(1), {}}, {OutboxNumber(4)}},
            Route{"f", Destination::to_group(ShardId(1), "g/f"), mqtt::QoS::AtLeastOnce, true,
                  RouteSerial(4)},
            Made{{{"f", SessionId(1), RouteSerial(2)}}},
            NodeDown{make_incarnation(NodeId(1), 1)},
            Tick{},
            Void{true},
            EndSession{"c"},
            GroupPick{"g/f", {MessageNumber(1), Destination::to_connection(connection)}},
            OutboxReturn{{OutboxTargetKind::Node, ShardId(), connection.incarnation},
                         {OutboxNumber(4), OutboxNumber(6)}},
            Replay{SessionId(1),
                   "f",
                   {Epoch(2), CommandNumber(3)},
                   {ShardId(1), "a"},
                   {"one", "two"},
                   Replay::Position{ShardId(4), "t"}},
            PurgeQueue{SessionId(1), MessageNumber(7)},
            SetLimits{{1, 2, QueuePolicy::Reject, true, 3, 4, 5, true}},
            TrimQueue{SessionId(1), Epoch(2), MessageNumber(3), QueueBudget::Index},
            Evict{SessionId(1), Epoch(2), QueueBudget::Index},
            CapQueue{SessionId(1), "", 7, QueueBudget::Index},
            RegisterTopic{SessionId(1), Epoch(2), 3, "t"},
            SetWill{SessionId(1), Epoch(2), "message"},
            SetClock{{Term(1), ClusterTime(2), 3, 4}},
            KeepDeadLetter{SessionId(1), Epoch(2), DeadLetterKind::Inbound, MessageNumber(3), 4, 5,
                           6, "cause", "message"},
            TakeDeadLetters{SessionId(1), DeadLetterFate::Redrive, 9, {2, 3}},
            SpreadGroup{"g/t"},
            SetPart{"g/t", 7, {{member, mqtt::QoS::AtLeastOnce, RouteSerial(3), 20}}},
            ReturnBacklog{"g/t", 256},
            AnnounceClients{{SessionId(1), SessionId(2)}},
            Forward{SessionId(1), Epoch(2), {MessageNumber(3), MessageNumber(5)}, {"one", "two"}},
            TrimHistory{SessionId(1), 7, HistoryTrim::Budget},
            Requeue{SessionId(1), {"one", "two"}},
            RecallShared{SessionId(1), "g/t"},
            DropDenied{"g/t", MessageNumber(3)},
            BeginTimeline{7},
            TrimGroup{"g/t"},
            HoldRule{1, 2, true}};
}

std::vector<CommandBody> examples() {
    std::vector<CommandBody> all = examples_below_level17();
    all.insert(all.end(), {DeclareQueue{"g/t", std::nullopt},
                           TakeFromGroup{"g:dead/t", MessageNumber(2), "g/t"},
                           SendToDevice{"c", true, "message", {"", 7, {}}},
                           Delay{"message", 1, {"tenant"}, 2, PacketId(3), SessionId(4), Epoch(5)},
                           ReleaseDelayed{3}, CancelDelayed{{{ClusterTime(1), BodyId(2)}}}});
    all.emplace_back(Suspend{SessionId(1),
                             Epoch(2),
                             SuspendChange::Lapse,
                             MessageNumber(3),
                             {{{"a/#", {}}}, {{"b", {Suspensions::State::Lapsed}}}}});
    all.emplace_back(SetAside{SessionId(1), Epoch(2), MessageNumber(3), "message", {4, 5}});
    all.emplace_back(CancelDeviceCommands{{BodyId(1), BodyId(2)}});
    return all;
}

TEST_CASE("A replay's last page names no next one") {
    std::string bytes;
    const Replay last{SessionId(1), "f", {Epoch(2), CommandNumber(3)}, {}, {}, {}};
    encode_command(bytes, header(), last);
    const auto read = decode_command(bytes);
    REQUIRE(read.ok());
    const auto& replay = std::get<Replay>(read->body);
    CHECK(replay.id == last.id);
    CHECK(replay.messages.empty());
    CHECK_FALSE(replay.next);
}

TEST_CASE("What an outbox has retained is read with its name") {
    OutboxSource source;
    source.stream = {ShardId(1), Generation(2), {OutboxTargetKind::Topic, ShardId(3), {}}};
    source.number = OutboxNumber(5);
    std::string bytes;
    encode_command(bytes, header(), Retain{"message", source});
    const auto read = decode_command(bytes);
    REQUIRE(read.ok());
    const auto& retain = std::get<Retain>(read->body);
    REQUIRE(retain.source);
    CHECK(retain.source->stream == source.stream);
    CHECK(retain.source->number == source.number);
    CHECK(retain.refusal == Retain::Refusal::Forgotten);
    CHECK_FALSE(decode_command(bytes + "x").ok());
    std::string lasting;
    encode_command(lasting, header(), Retain{"message", source, Retain::Refusal::Decided});
    CHECK(std::get<Retain>(decode_command(lasting).value().body).refusal ==
          Retain::Refusal::Decided);
    std::string matched;
    encode_command(matched, header(), Retain{"message", source, Retain::Refusal::Forgotten, "who"});
    CHECK(std::get<Retain>(decode_command(matched).value().body).audience == "who");
    CHECK_FALSE(decode_command(matched.substr(0, bytes.size() + 1)).ok());
}

TEST_CASE("Facts of any length give a command that every replica reads") {
    const std::string text(1000, 'x');
    Attach attach;
    attach.facts = ClientFacts{text, text, text, 1};
    std::string bytes;
    encode_command(bytes, header(), attach);
    const auto read = decode_command(bytes);
    REQUIRE(read.ok());
    CHECK(std::get<Attach>(read->body).facts.value().listener.size() ==
          ClientFacts::kListenerBytesMax);
}

TEST_CASE("Every command is read as it was written") {
    const auto all = examples();
    REQUIRE(all.size() == std::variant_size_v<CommandBody>);
    for (const CommandBody& body : all) {
        INFO(command_name(body));
        std::string bytes;
        encode_command(bytes, header(), body);
        const auto decoded = decode_command(bytes);
        REQUIRE(decoded.ok());
        CHECK(decoded->body.index() == body.index());
        CHECK(decoded->header.lane == header().lane);
        CHECK(decoded->header.fence == header().fence);
        std::string again;
        encode_command(again, decoded->header, decoded->body);
        CHECK(again == bytes);
    }
}

TEST_CASE("Cut or lengthened bytes are no command") {
    for (const CommandBody& body : examples()) {
        INFO(command_name(body));
        std::string bytes;
        encode_command(bytes, header(), body);
        for (std::size_t size = 0; size < bytes.size(); ++size) {
            CHECK_FALSE(decode_command(std::string_view(bytes).substr(0, size)).ok());
        }
        CHECK_FALSE(decode_command(bytes + "x").ok());
    }
}

TEST_CASE("A numbered lane needs a number and the leader's has none") {
    CommandHeader bad = header();
    bad.number = CommandNumber();
    std::string bytes;
    encode_command(bytes, bad, Tick{});
    CHECK_FALSE(decode_command(bytes).ok());
    bytes.clear();
    bad = header();
    bad.lane.lane_class = LaneClass::Leader;
    encode_command(bytes, bad, Tick{});
    CHECK_FALSE(decode_command(bytes).ok());
}

TEST_CASE("Bytes that are no command change nothing; damaged commands break nothing") {
    Harness harness;
    const uint64_t before = harness.state().digest();
    storage::StateBatch batch;
    CHECK_FALSE(harness.state().apply(harness.now, "nonsense", batch, harness.actions).ok());
    CHECK(harness.state().digest() == before);
    CHECK(batch.empty());

    Random random(7);
    for (int round = 0; round < 4'000; ++round) {
        const auto all = examples();
        std::string bytes;
        CommandHeader damaged = header();
        damaged.lane.lane_class = LaneClass::Leader;
        damaged.number = CommandNumber();
        encode_command(bytes, damaged, all[random.below(all.size())]);
        for (uint64_t i = random.below(4); i > 0; --i) {
            bytes[random.below(bytes.size())] = static_cast<char>(random.next());
        }
        if (decode_command(bytes).ok()) harness.apply_bytes(bytes, round % 100 == 0);
    }
}

}  // namespace
}  // namespace quorate::cluster::testing
