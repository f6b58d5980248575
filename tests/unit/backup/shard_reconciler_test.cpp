// Shards that stopped at different moments, made to agree.
#include "cluster/backup/shard_reconciler.h"

#include <array>
#include <memory>
#include <string>

#include "cluster/backup/offline_shard.h"
#include "cluster/group/group_ids.h"
#include "cluster/sessions/outbox.h"
#include "cluster/topics/route_records.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

constexpr ShardLayout kTwoShards{2, 0};

class TwoShards {
  public:
    TwoShards() { reload(); }
    OfflineShard& operator[](ShardId id) { return *shards_[id.value()]; }

    SessionId attach(ShardId id, const std::optional<QueueLimits>& limits = {}) {
        Attach attach;
        attach.client_id = "c";
        attach.session_expiry_s = 60;
        attach.queue_limits = limits;
        attach.connection.incarnation = kImporter;
        const auto result = std::get<AttachResult>((*this)[id].apply(attach));
        epoch = result.epoch;
        return result.session;
    }
    void reconcile() {
        ShardReconciler reconciler;
        for (uint32_t at = 0; at < 2; ++at) {
            REQUIRE(shards_[at]->flush().ok());
            REQUIRE(reconciler.survey(shards_[at]->state(), stores_[at]).ok());
        }
        for (uint32_t at = 0; at < 2; ++at)
            REQUIRE(reconciler.repair(ShardId(at), shards_[at]->state(), stores_[at]).ok());
        for (uint32_t at = 0; at < 2; ++at)
            REQUIRE(reconciler.write_routes(group_of(ShardId(at)), stores_[at]).ok());
        storage::MemoryStateStore store;
        REQUIRE(reconciler.write_routes(kWildcardsGroup, store).ok());
        REQUIRE(load_routes(store, wildcards).ok());
        reload();
    }

    Epoch epoch;  // of the last attach()
    RouteTable wildcards;

  private:
    void reload() {
        for (uint32_t at = 0; at < 2; ++at) {
            shards_[at] =
                std::make_unique<OfflineShard>(ShardState::Identity{ShardId(at), kTwoShards},
                                               ShardOptions(), storage::StateView(stores_[at], ""));
            REQUIRE(shards_[at]->status().ok());
        }
    }

    std::array<storage::MemoryStateStore, 2> stores_;
    std::array<std::unique_ptr<OfflineShard>, 2> shards_;
};

ShardId other_than(ShardId shard) {
    return ShardId(1 - shard.value());
}

std::string flat_message(std::string_view topic) {
    mqtt::MessageView view;
    view.topic = topic;
    view.qos = mqtt::QoS::ExactlyOnce;
    std::string out;
    mqtt::encode_message(out, view);
    return out;
}

TEST_CASE("routes are those of the subscriptions, whatever their shards had heard", "[R-4]") {
    TwoShards shards;
    const ShardId owner = shard_of_topic("a", kTwoShards);
    const ShardId home = other_than(owner);
    const SessionId session = shards.attach(home);
    shards[home].apply(Subscribe{
        session, shards.epoch, {{"a", mqtt::QoS::AtLeastOnce}, {"b/#", mqtt::QoS::ExactlyOnce}}});
    // Of a later time: its serial would beat every change that the session's shard makes.
    shards[owner].apply(
        Route{"a", Destination::to_shard(home), mqtt::QoS::AtMostOnce, false, RouteSerial(99)});
    shards[owner].apply(
        Route{"gone", Destination::to_shard(home), mqtt::QoS::AtMostOnce, false, RouteSerial(98)});
    shards.reconcile();
    const RouteTable& routes = shards[owner].state().routes();
    REQUIRE(routes.size() == 1);
    CHECK(routes.routes_of("a").at(0).best_qos == mqtt::QoS::AtLeastOnce);
    CHECK(routes.routes_of("a").at(0).serial == RouteSerial(1));
    CHECK(shards.wildcards.routes_of("b/#").at(0).destination == Destination::to_shard(home));
}

TEST_CASE("a route gets the selector that its subscribers need", "[R-4]") {
    TwoShards shards;
    const ShardId owner = shard_of_topic("a", kTwoShards);
    const ShardId home = other_than(owner);
    ShardLimits limits;
    limits.flow_control = limits.level9 = limits.level12 = true;
    shards[home].apply(SetLimits{limits});
    const SessionId session = shards.attach(home, QueueLimits{10, 1000, QueuePolicy::Reject, 2, 4});
    shards[home].apply(Subscribe{session, shards.epoch, {{"a"}, {"b/#"}}});
    shards[owner].apply(Route{"a", Destination::to_shard(home), mqtt::QoS::AtMostOnce, false,
                              RouteSerial(99), 0, Selector::of_partition(1, 4)});
    shards.reconcile();
    const Selector own = Selector::of_partition(2, 4);
    CHECK(shards[owner].state().routes().routes_of("a").at(0).selector == own);
    CHECK(shards.wildcards.routes_of("b/#").at(0).selector == own);
}

TEST_CASE("a shared group keeps its queue while its members become those that subscribe") {
    TwoShards shards;
    const ShardId at = shard_of_group("g/jobs/#", kTwoShards);
    const ShardId home = other_than(at);
    const SessionId session = shards.attach(home);
    shards[home].apply(
        Subscribe{session, shards.epoch, {{"$share/g/jobs/#", mqtt::QoS::AtLeastOnce}}});
    shards[at].apply(Route{"$share/g/jobs/#", Destination::to_session(home, SessionId(77)),
                           mqtt::QoS::AtLeastOnce, false, RouteSerial(50)});
    shards[at].apply(EnqueueGroup{"g/jobs/#", flat_message("jobs/1"), std::nullopt});
    shards.reconcile();
    const auto group = shards[at].state().group("g/jobs/#");
    REQUIRE(group);
    REQUIRE(group->members.size() == 1);
    CHECK(group->members[0].member == Destination::to_session(home, session));
    CHECK(group->queued == 1);
    CHECK(shards.wildcards.routes_of("jobs/#").size() == 1);
}

TEST_CASE("a shard that is behind gives out no outbox number that a receiver has seen", "[R-5]") {
    TwoShards shards;
    const ShardId owner = shard_of_topic("a", kTwoShards);
    const ShardId sender = other_than(owner);
    const OutboxTarget target{OutboxTargetKind::Topic, owner, Incarnation()};
    const SessionId session = shards.attach(sender);
    const std::string message = flat_message("a");
    shards[owner].apply(Retain{
        message,
        OutboxSource{{sender, Generation(1), target}, OutboxNumber(41), OutboxNumber(40), {}}});
    shards.reconcile();
    shards[sender].apply(OutboxPut{session, shards.epoch, PacketId(1), message});
    std::vector<OutboxNumber> numbers;
    shards[sender].state().outbox().window(
        target, OutboxNumber(), 10, [&numbers](const OutboxSource& source, const OutboxEntry&) {
            numbers.push_back(source.number);
            return true;
        });
    CHECK((numbers == std::vector{OutboxNumber(42)}));
}

}  // namespace
}  // namespace quorate::cluster
