// Spread groups in the state machine. After each checked command the harness compares two
// replicas and one that is loaded from the store.
#include "proto/base/environment.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"
#include "tests/unit/shard/random_commands.h"

namespace quorate::cluster::testing {
namespace {

constexpr uint32_t kPartShards = 4;

// A part with one durable member, under random commands.
class PartWalk {
  public:
    static constexpr uint16_t kWindow = 3;

    explicit PartWalk(uint64_t seed) : random_(seed) {
        while (shard_of_group(group_, {kPartShards, 0}) == ShardId(0))
            group_.insert(0, "g");
        filter_ = share_filter_of(group_);
        connect();
        subscribe();
    }

    void step() {
        const std::string message = flat("t", "m");
        const ShardState::GroupQueue queue = harness.state().group_queue(group_);
        switch (random_.below(12)) {
            case 0:
                return status().connection ? disconnect() : connect();
            case 1:
                run(Unsubscribe{session_.session, session_.epoch, {filter_}});
                return subscribe();
            case 2:
                return run(ReturnBacklog{group_, 2});
            case 3:
                return run(GroupPick{group_, {queue.first, member()}});
            case 4:
                return run(GroupPick{group_,
                                     {queue.first, member()},
                                     {{queue.first.next(), member(), false, queue.first}}});
            case 5:
            case 6:
            case 7:
                run(Ack{
                    session_.session, session_.epoch, {{status().first_unacked, AckKind::Puback}}});
                acknowledged += harness.actions.acknowledged;
                return;
            case 8:
                return pick_at_home(message);
            case 9:
                return harness.restart();
            default:
                ++admitted;
                return run(
                    EnqueueGroup{group_, message, std::nullopt, false, member(), true, true});
        }
    }
    [[nodiscard]] QueueStatus status() {
        return harness.state().queue_status(session_.session).value_or(QueueStatus{});
    }

    Harness harness{ShardOptions(), kPartShards};
    uint64_t admitted = 0;
    uint64_t acknowledged = 0;

  private:
    void run(const CommandBody& body) { harness.apply(harness.header(), body); }
    [[nodiscard]] Destination member() const {
        return Destination::to_session(ShardId(0), session_.session);
    }
    void connect() {
        Attach body;
        body.client_id = "c";
        body.session_expiry_s = kNeverExpires;
        body.receive_maximum = kWindow;
        body.connection.incarnation = Harness::default_lane().incarnation;
        run(body);
        session_ = std::get<AttachResult>(harness.actions.answers.back().result);
    }
    void disconnect() { run(Detached{session_.session, session_.epoch, DetachHow::Lost, {}, {}}); }
    void subscribe() {
        run(Subscribe{session_.session, session_.epoch, {{filter_, mqtt::QoS::AtLeastOnce}}});
        const RouteSerial serial = harness.state().wanted_routes({}, 1).at(0).route.serial;
        run(SetPart{group_, 1, {{member(), mqtt::QoS::AtLeastOnce, serial}}});
    }
    void pick_at_home(const std::string& message) {
        OutboxSource source;
        source.stream = {shard_of_group(group_, {kPartShards, 0}),
                         Generation(1),
                         {OutboxTargetKind::Session, ShardId(0), {}}};
        source.high = picked_;
        source.number = ++picked_;
        ++admitted;
        run(Enqueue{message, source, Restriction{{session_.session}, filter_}});
    }

    Random random_;
    std::string group_ = "g/t";
    std::string filter_;
    AttachResult session_;
    OutboxNumber picked_;
};

TEST_CASE("A part keeps every message in one place, and never overfills its member", "[R-13]") {
    for (uint64_t seed = 1; seed <= 5; ++seed) {
        PartWalk walk(seed);
        for (int i = 0; i < 200; ++i) {
            walk.step();
            const ShardCounts counts = walk.harness.state().counts();
            REQUIRE(counts.group_messages + counts.queued_messages + counts.outbox ==
                    walk.admitted - walk.acknowledged);
            REQUIRE(walk.status().messages <= PartWalk::kWindow);
            REQUIRE(walk.harness.state().usage().spread_disk ==
                    counts.group_messages * flat("t", "m").size());
        }
        CHECK(walk.acknowledged > 0);
    }
}

TEST_CASE("Replicas agree on any commands of spread groups", "[R-13][R4]") {
    uint64_t parts = 0;
    uint64_t homes = 0;
    for (uint64_t seed = 1; seed <= 20; ++seed) {
        Harness harness(ShardOptions(), kPartShards);
        Random random(seed);
        RandomCommands commands([&random](uint64_t bound) { return random.below(bound); }, true);
        for (int i = 0; i < 400; ++i) {
            harness.now = ClusterTime(harness.now.value() + random.below(500));
            harness.apply_bytes(commands.next(), i % 8 == 0);
            if (i % 100 == 50) harness.restart();
            parts += harness.state().counts().group_parts;
            homes += harness.state().counts().spread_groups;
        }
    }
    CHECK(parts > 0);
    CHECK(homes > 0);
}

}  // namespace
}  // namespace quorate::cluster::testing
