#include <set>
#include <variant>

#include "cluster/shard/shard_state.h"
#include "cluster/shard/wildcard_state.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/formats/samples.h"

namespace quorate::cluster::formats {
namespace {

constexpr const char* kShardRecordsFile = "cdd5ea1/shard_records.txt";
constexpr const char* kShardChangesFile = "cdd5ea1/shard_changes.txt";
constexpr const char* kWildcardRecordsFile = "cdd5ea1/wildcard_records.txt";
constexpr ClusterTime kScriptTime{5000};

ShardState::Identity sample_identity() {
    return make<ShardState::Identity>([&](auto& v) {
        v.shard = ShardId(0);
        v.layout.shards = 4;
    });
}

// Applies commands to a new shard, each as an entry of its own.
class ScriptedShard {
  public:
    ScriptedShard() { REQUIRE(state_.load(store_).ok()); }

    CommandResult run(const CommandBody& body, std::optional<SourceFence> fence = {}) {
        INFO("command " << changes_.size() + 1 << ", " << command_name(body));
        CommandHeader header;
        header.lane = sample_lane(LaneClass::Control);
        header.number = CommandNumber(changes_.size() + 1);
        header.fence = fence;
        std::string command;
        encode_command(command, header, body);
        storage::StateBatch batch;
        Actions actions;
        REQUIRE(state_.apply(kScriptTime, command, batch, actions).ok());
        state_.end_entry(batch);
        REQUIRE(store_.write(batch).ok());
        changes_.push_back({command_name(body), {}});
        RecordWriter(changes_.back().bytes).u64(batch.digest({}, 0));
        REQUIRE(actions.answers.size() == 1);
        REQUIRE(actions.answers.front().code == AnswerCode::Applied);
        return actions.answers.front().result;
    }

    AttachResult attach(std::string_view client_id, std::optional<WillRequest> will = {}) {
        return std::get<AttachResult>(run(make<Attach>([&](auto& v) {
            v.client_id = client_id;
            v.identity = "alice";
            v.session_expiry_s = 3600;
            v.receive_maximum = 4;
            v.will = will;
            v.connection = sample_connection(static_cast<uint32_t>(changes_.size()));
        })));
    }

    RequestedSubscription subscribe(const AttachResult& client, std::string_view filter,
                                    bool replay = false) {
        Subscribe body;
        body.session = client.session;
        body.epoch = client.epoch;
        body.requests.push_back(make<SubscriptionRequest>([&](auto& v) {
            v.filter = filter;
            v.qos = mqtt::QoS::ExactlyOnce;
            v.retain_as_published = true;
            v.subscription_id = 7;
            v.replay = replay;
        }));
        return std::get<SubscribeResult>(run(body)).filters.at(0);
    }

    void enqueue(const mqtt::MessageView& message) {
        const std::string flat = flatten(message);
        run(make<Enqueue>([&](auto& v) { v.message = flat; }));
    }

    void acknowledge(const AttachResult& client, uint64_t number, AckKind kind) {
        Ack body;
        body.session = client.session;
        body.epoch = client.epoch;
        body.items.push_back(make<AckItem>([&](auto& v) {
            v.number = MessageNumber(number);
            v.kind = kind;
        }));
        run(body);
    }

    [[nodiscard]] const ShardState& state() const { return state_; }
    [[nodiscard]] const storage::StateStore& store() const { return store_; }
    // For each command, the digest of what it wrote.
    [[nodiscard]] const GoldenLines& changes() const { return changes_; }

  private:
    storage::MemoryStateStore store_;
    ShardState state_{sample_identity(), with_initial_limits({})};
    GoldenLines changes_;
};

void script_sessions(ScriptedShard& shard) {
    const std::string will = flatten(sample_message("will", "gone"));
    const AttachResult away = shard.attach("away", make<WillRequest>([&](auto& v) {
                                               v.message = will;
                                               v.delay_s = 60;
                                           }));
    shard.subscribe(away, "a/#", true);
    shard.run(make<Detached>([&](auto& v) {
        v.session = away.session;
        v.epoch = away.epoch;
        v.how = DetachHow::Lost;
    }));

    const AttachResult busy = shard.attach("busy");
    const RequestedSubscription wanted = shard.subscribe(busy, "a/+");
    Made made;
    made.routes.push_back(make<MadeRoute>([&](auto& v) {
        v.filter = "a/+";
        v.serial = wanted.wait_for;
    }));
    shard.run(made);
    shard.subscribe(busy, "b");
    for (const char* payload : {"1", "2", "3"})
        shard.enqueue(sample_message("a/x", payload));
    shard.enqueue(sample_message("b", "4", mqtt::QoS::ExactlyOnce));
    shard.enqueue(full_message());
    shard.acknowledge(busy, 2, AckKind::Puback);
    shard.acknowledge(busy, 4, AckKind::PubrecOk);

    const std::string sent = flatten(sample_message("c", "outbox", mqtt::QoS::ExactlyOnce));
    shard.run(make<OutboxPut>([&](auto& v) {
        v.session = busy.session;
        v.epoch = busy.epoch;
        v.packet_id = PacketId(77);
        v.message = sent;
    }));
}

void script_topics(ScriptedShard& shard) {
    const std::string retained = flatten(full_message());
    shard.run(make<Retain>([&](auto& v) { v.message = retained; }));
    shard.run(make<Route>([&](auto& v) {
                  v.filter = "c";
                  v.destination = Destination::to_shard(ShardId(2));
                  v.best_qos = mqtt::QoS::AtLeastOnce;
                  v.serial = RouteSerial(1);
              }),
              make<SourceFence>([&](auto& v) {
                  v.source = ShardId(2);
                  v.term = Term(9);
              }));

    const Destination member = Destination::to_session(ShardId(2), SessionId(5));
    shard.run(make<Route>([&](auto& v) {
        v.filter = "$share/g/d";
        v.destination = member;
        v.best_qos = mqtt::QoS::ExactlyOnce;
        v.serial = RouteSerial(2);
    }));
    const std::string picked = flatten(sample_message("d", "picked"));
    const CommandResult first = shard.run(make<EnqueueGroup>([&](auto& v) {
        v.group = "g/d";
        v.message = picked;
    }));
    const std::string waiting = flatten(sample_message("d", "waiting", mqtt::QoS::ExactlyOnce));
    shard.run(make<EnqueueGroup>([&](auto& v) {
        v.group = "g/d";
        v.message = waiting;
        v.source = sample_source();
        v.source->stream.target.kind = OutboxTargetKind::Topic;
    }));
    shard.run(make<GroupPick>([&](auto& v) {
        v.group = "g/d";
        v.first = {std::get<EnqueueGroupResult>(first).number, member};
    }));
}

// One text for each open entry: its number, then its payload or PUBREL.
std::vector<std::string> describe_queue(const ShardState& state, SessionId session) {
    std::vector<std::string> entries;
    const Status status = state.read_queue(
        session, MessageNumber(1), 100, 1U << 20U, kScriptTime, [&](const QueueEntryView& entry) {
            entries.push_back(std::to_string(entry.number.value()) + " " +
                              (entry.pubrec_known ? "PUBREL" : std::string(entry.message.payload)));
            return true;
        });
    REQUIRE(status.ok());
    return entries;
}

void check_loaded_sessions(const ShardState& state) {
    const auto away = state.session("away");
    REQUIRE(away.has_value());
    CHECK(away->identity == "alice");
    CHECK(away->has_will);
    CHECK_FALSE(away->connection.has_value());
    CHECK((away->expires_at == ClusterTime(kScriptTime.value() + 3'600'000)));
    CHECK(describe_queue(state, away->id) ==
          std::vector<std::string>{"1 1", "2 2", "3 3", "4 payload"});
    const auto subscriptions = state.subscriptions(away->id);
    REQUIRE(subscriptions.size() == 1);
    CHECK(subscriptions[0].filter == "a/#");
    CHECK(subscriptions[0].qos == mqtt::QoS::ExactlyOnce);
    CHECK(subscriptions[0].subscription_id == 7);
    CHECK(subscriptions[0].retain_as_published);
    CHECK(subscriptions[0].replay.has_value());

    const auto busy = state.session("busy");
    REQUIRE(busy.has_value());
    CHECK(busy->connection.has_value());
    CHECK(busy->receive_maximum == 4);
    CHECK(busy->subscriptions == 2);
    CHECK(describe_queue(state, busy->id) ==
          std::vector<std::string>{"1 1", "3 3", "4 PUBREL", "5 payload"});
    CHECK(state.has_received(busy->id, PacketId(77)));
}

void check_loaded_messages(const ShardState& state) {
    std::vector<std::string> found;
    const auto note = [&found](const mqtt::MessageView& message) {
        found.emplace_back(message.payload);
        return true;
    };
    REQUIRE(state
                .retained_get("a/full", kScriptTime,
                              [&](const RetainedView& view) { note(view.message); })
                .ok());
    REQUIRE(
        state
            .read_group("g/d", MessageNumber(1), 10, kScriptTime,
                        [&](MessageNumber, const mqtt::MessageView& view) { return note(view); })
            .ok());
    for (const OutboxTarget& target : state.outbox_targets()) {
        REQUIRE(state
                    .outbox_window(target, OutboxNumber(), 10, kScriptTime,
                                   [&](const OutboxEntryView& view) { note(view.message); })
                    .ok());
    }
    CHECK(found == std::vector<std::string>{"payload", "waiting", "outbox", "picked"});
}

// `quoratectl raft hash` compares the digests of changes, also between nodes of two releases.
TEST_CASE("A shard writes the same changes and records as cdd5ea1 at its feature level",
          "[formats]") {
    ScriptedShard shard;
    shard.run(make<SetLimits>([&](auto& v) { v.limits = sample_limits(); }));
    shard.run(make<NodeDown>([&](auto& v) { v.incarnation = make_incarnation(NodeId(2), 3); }));
    script_sessions(shard);
    script_topics(shard);
    check_golden(kShardChangesFile, shard.changes());
    check_golden(kShardRecordsFile, dump_records(shard.store()));

    ShardState loaded(sample_identity(), with_initial_limits({}));
    REQUIRE(loaded.load(shard.store()).ok());
    CHECK(loaded.digest() == shard.state().digest());
}

TEST_CASE("The shard records of cdd5ea1 load whole", "[formats]") {
    const GoldenLines records = read_golden(kShardRecordsFile);
    std::set<std::string> families;
    for (const GoldenLine& record : records)
        families.insert(record.name.substr(0, 2));
    CHECK(families.size() == 20);  // all of cluster/topics/state_key.h except Meta

    storage::MemoryStateStore store;
    fill_store(store, records);
    ShardState state(sample_identity(), with_initial_limits({}));
    REQUIRE(state.load(store).ok());
    CHECK(state.now() == kScriptTime);
    CHECK(state.limits() == sample_limits());
    const ShardCounts counts = state.counts();
    CHECK(counts.sessions == 2);
    CHECK(counts.wills_pending == 1);
    CHECK(counts.routes == 1);
    CHECK(counts.retained == 1);
    CHECK(counts.groups == 1);
    CHECK(counts.outbox == 2);
    CHECK(counts.lanes == 1);
    check_loaded_sessions(state);
    check_loaded_messages(state);
}

TEST_CASE("The wildcard routes of cdd5ea1 are written alike and load whole", "[formats]") {
    WildcardState state(256);
    storage::MemoryStateStore store;
    CommandHeader header;
    header.lane = sample_lane(LaneClass::Control);
    for (const Destination& destination :
         {Destination::to_shard(ShardId(1)), Destination::to_node(make_incarnation(NodeId(2), 3)),
          Destination::to_group(ShardId(3), "g/a/#")}) {
        ++header.number;
        std::string command;
        encode_command(command, header, make<Route>([&](auto& v) {
                           v.filter = "a/#";
                           v.destination = destination;
                           v.best_qos = mqtt::QoS::AtLeastOnce;
                           v.serial = RouteSerial(4);
                       }));
        storage::StateBatch batch;
        Actions actions;
        REQUIRE(state.apply(command, batch, actions).ok());
        REQUIRE(actions.answers.at(0).code == AnswerCode::Applied);
        state.end_entry(batch);
        REQUIRE(store.write(batch).ok());
    }
    check_golden(kWildcardRecordsFile, dump_records(store));

    storage::MemoryStateStore released;
    fill_store(released, read_golden(kWildcardRecordsFile));
    WildcardState loaded(256);
    REQUIRE(loaded.load(released).ok());
    CHECK(loaded.digest() == state.digest());
}

}  // namespace
}  // namespace quorate::cluster::formats
