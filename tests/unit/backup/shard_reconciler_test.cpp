// Shards that stopped at different moments, made to agree.
#include "cluster/backup/shard_reconciler.h"

#include <algorithm>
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

// A group of one member, whose part holds two messages.
struct SalvagedPart {
    static constexpr std::string_view kGroup = "g/jobs/#";

    SalvagedPart() {
        shards[part].apply(Subscribe{session, shards.epoch, {{filter, mqtt::QoS::AtLeastOnce}}});
        shards[part].apply(SetPart{kGroup, 7, {member}});
        for (int i = 0; i < 2; ++i)
            shards[part].apply(EnqueueGroup{kGroup, flat_message("jobs/1"), std::nullopt});
        REQUIRE(shards[part].state().group_queue(kGroup).messages == 2);
    }
    void check_dissolved() {
        CHECK_FALSE(shards[part].state().group(kGroup));
        CHECK(shards[part].state().outbox().size({OutboxTargetKind::Group, home, {}}) == 2);
        const auto group = shards[home].state().group(kGroup);
        REQUIRE(group);
        REQUIRE(group->members.size() == 1);
        CHECK(group->members[0].member == member.member);
        CHECK(shards.wildcards.routes_of("jobs/#").at(0).parts.empty());
    }

    TwoShards shards;
    const std::string filter = share_filter_of(kGroup);
    const ShardId home = shard_of_group(kGroup, kTwoShards);
    const ShardId part = other_than(home);
    const SessionId session = shards.attach(part);
    const GroupMember member{Destination::to_session(part, session), mqtt::QoS::AtLeastOnce,
                             RouteSerial(1)};
};

TEST_CASE("the parts of a spread group return their backlog, and are made again", "[R-13]") {
    SalvagedPart scene;
    OfflineShard& before = scene.shards[scene.home];
    before.apply(Route{scene.filter, scene.member.member, scene.member.qos, false, RouteSerial(1)});
    before.apply(EnqueueGroup{SalvagedPart::kGroup, flat_message("jobs/1"), std::nullopt});
    before.apply(SpreadGroup{SalvagedPart::kGroup});
    for (const WantedRoute& wanted : before.state().wanted_routes(RouteSerial(), 10))
        before.apply(Made{{{scene.filter, wanted.member, wanted.route.serial}}});
    REQUIRE(before.state().has_part(SalvagedPart::kGroup, scene.part));
    scene.shards.reconcile();
    scene.check_dissolved();
    const ShardState& home = scene.shards[scene.home].state();
    CHECK(home.group_queue(SalvagedPart::kGroup).messages == 1);
    CHECK_FALSE(home.has_part(SalvagedPart::kGroup, scene.part));
    CHECK(std::ranges::any_of(home.wanted_routes(RouteSerial(), 10), [&](const WantedRoute& each) {
        return each.shard == scene.part && each.part && each.part->members.size() == 1;
    }));
}

TEST_CASE("a part that its home does not know loses no message", "[R-13]") {
    SalvagedPart scene;
    scene.shards.reconcile();
    scene.check_dissolved();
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
