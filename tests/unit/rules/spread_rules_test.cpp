// Schedules of shared groups that are spread: R-13.
#include <algorithm>

#include "tests/unit/catch.h"
#include "tests/unit/rules/spread_cluster.h"

namespace quorate::cluster::rules {
namespace {

using namespace std::chrono_literals;

constexpr SpreadMessage kQos2{mqtt::QoS::ExactlyOnce};

// A spread group with a durable member in each of two parts.
struct TwoParts : SpreadCluster {
    explicit TwoParts(const SpreadOptions& options = {}) : SpreadCluster(options) { spread(); }
    void all_away() {
        disconnect(in_a);
        disconnect(in_b);
    }
    // One by one, so that the owner hears each answer.
    void trickle(uint32_t count) {
        for (uint32_t i = 0; i < count; ++i)
            publish(1);
    }

    SpreadMember& in_a = join({a});
    SpreadMember& in_b = join({b});
};

TEST_CASE("A busy group spreads, and its messages then pass neither its home nor an outbox",
          "[R-13]") {
    SpreadCluster cluster({.spread_rate = 100});
    const SpreadMember& one = cluster.join({cluster.a});
    const SpreadMember& other = cluster.join({cluster.b});
    cluster.run(1s, [&] { cluster.publish(4); });
    CHECK(cluster.queue(cluster.home).role == GroupRole::Whole);
    cluster.run(1s, [&] { cluster.publish(6); });
    REQUIRE(cluster.queue(cluster.home).role == GroupRole::Home);
    cluster.hold(cluster.owner, cluster.home);
    cluster.hold(cluster.home, cluster.a);
    cluster.hold(cluster.home, cluster.b);
    const std::size_t before = one.received.size();
    const std::size_t others_before = other.received.size();
    cluster.publish(10);
    CHECK(cluster.state(cluster.a).outbox().size() == 0);
    CHECK(cluster.delivered().empty());
    CHECK(one.received.size() == before + 5);
    CHECK(other.received.size() == others_before + 5);
}

TEST_CASE("A sticky group does not spread", "[R-13]") {
    SpreadCluster cluster({.strategy = SharedStrategy::Sticky, .spread_rate = 100});
    cluster.join({cluster.a});
    cluster.run(1s, [&] { cluster.publish(10); });
    CHECK(cluster.queue(cluster.home).role == GroupRole::Whole);
}

Violation owner_dies_before_it_answers() {
    TwoParts cluster;
    cluster.hold(cluster.owner, cluster.spare);
    cluster.publish_by_outbox();
    cluster.restart(cluster.owner);
    cluster.release(cluster.owner, cluster.spare);
    return cluster.delivered();
}

TEST_CASE("QoS 2 that the next owner distributes again reaches the group once", "[R-13][G2]") {
    schedule(owner_dies_before_it_answers, {RuleMutant::ExactlyOnceInParts});
}

Violation durable_member_joins_clean_ones() {
    SpreadCluster cluster;
    SpreadMember& clean = cluster.join({.shard = cluster.a, .pace = 0, .durable = false});
    cluster.spread();
    cluster.hold(cluster.home, cluster.a);
    cluster.hold(cluster.home, cluster.b);
    cluster.join({cluster.b});
    cluster.publish(5);
    cluster.restart(cluster.a);
    cluster.release(cluster.home, cluster.a);
    cluster.release(cluster.home, cluster.b);
    cluster.unsubscribe(clean);
    return cluster.delivered();
}

TEST_CASE("A part of clean members commits, for a durable member that it does not know",
          "[R-13][G1]") {
    schedule(durable_member_joins_clean_ones, {RuleMutant::PartOnlyForwards});
}

// A part would still take it for a member of QoS 0.
Violation clean_member_of_qos0(bool leaves) {
    SpreadCluster cluster;
    SpreadMember& clean =
        cluster.join({.shard = cluster.a, .durable = false, .qos = mqtt::QoS::AtMostOnce});
    cluster.join({cluster.a});
    cluster.spread();
    cluster.hold(cluster.home, cluster.a);
    clean.qos = mqtt::QoS::AtLeastOnce;
    leaves ? cluster.unsubscribe(clean) : cluster.subscribe(clean);
    cluster.publish(10);
    if (std::ranges::count(clean.deliveries, mqtt::QoS::AtMostOnce, &SharedDelivery::qos) > 0)
        return "QoS 1 is sent as QoS 0 after the answer to the member";
    cluster.release(cluster.home, cluster.a);
    return cluster.delivered();
}

TEST_CASE("A part loses no QoS 1 to a clean member that has left QoS 0 behind", "[R-13][G3]") {
    schedule([] { return clean_member_of_qos0(true); }, {RuleMutant::Qos0MemberInPart});
    schedule([] { return clean_member_of_qos0(false); }, {RuleMutant::Qos0MemberInPart});
}

Violation member_leaves_unknown_to_owners() {
    TwoParts cluster;
    cluster.hold(cluster.a, cluster.home);
    cluster.unsubscribe(cluster.in_a);
    cluster.trickle(10);
    if (Violation late = cluster.delivered(1s); !late.empty()) return late;
    return cluster.in_a.received.empty() ? "" : "a message came after UNSUBACK";
}

TEST_CASE("A part whose member has unsubscribed refuses, and another one takes the message",
          "[R-13][G3]") {
    schedule(member_leaves_unknown_to_owners,
             {RuleMutant::PartKeepsLeaver, RuleMutant::PartRefusalIgnored});
}

Violation list_of_members_comes_late() {
    TwoParts cluster;
    cluster.hold(cluster.home, cluster.a);
    SpreadMember& second = cluster.join({cluster.a});
    cluster.hold(cluster.a, cluster.home);
    cluster.unsubscribe(cluster.in_a);
    cluster.unsubscribe(second);
    cluster.release(cluster.home, cluster.a);
    cluster.trickle(10);
    return cluster.delivered(1s);
}

TEST_CASE("A late list of members brings back none that has unsubscribed", "[R-13][G3]") {
    schedule(list_of_members_comes_late, {RuleMutant::PartTakesOldMember});
}

Violation session_ends_with_a_backlog() {
    TwoParts cluster;
    cluster.all_away();
    cluster.trickle(4);
    cluster.publish(600);
    constexpr uint64_t kAtHome = 4;  // at most, before the owner knew the parts' load
    cluster.end_session(cluster.in_a);
    cluster.run(3s);
    if (cluster.queue(cluster.home).messages > kAtHome) return "the home is flooded";
    cluster.connect(cluster.in_b);
    uint64_t most = 0;
    cluster.run(4s, [&] { most = std::max(most, cluster.queue(cluster.home).messages); });
    if (most > kAtHome + PartBalancer::kRequestMax) return "the home asks for too much";
    return cluster.delivered();
}

TEST_CASE("A part keeps the backlog of an ended session until the home can pass it on",
          "[R-13][G1]") {
    schedule(session_ends_with_a_backlog,
             {RuleMutant::PartEndsWithMembers, RuleMutant::BacklogAlwaysReturned});
}

// The part never hears that the first group has ended.
Violation group_ends_and_is_made_again() {
    SpreadCluster cluster;
    SpreadMember& member = cluster.join({cluster.a});
    cluster.spread();
    cluster.publish(30);
    cluster.hold_routes(cluster.home, true);
    cluster.unsubscribe(member);
    cluster.forgive();
    cluster.subscribe(member);
    cluster.spread();
    cluster.hold_routes(cluster.home, false);
    cluster.publish(1);
    cluster.publish(1, kQos2);
    if (Violation lost = cluster.delivered(); !lost.empty()) return lost;
    if (cluster.state(cluster.a).counters().dropped[DropReason::SessionEnded] != 20)
        return "drops are not counted";
    return exactly(member.received, {"31", "32"});
}

TEST_CASE("The backlog of a group that has ended is dropped, and counted", "[R-13]") {
    schedule(group_ends_and_is_made_again, {RuleMutant::PartIdIgnored});
}

Violation old_part_still_stands() {
    SpreadCluster cluster;
    SpreadMember& first = cluster.join({.shard = cluster.a, .durable = false});
    cluster.spread();
    cluster.hold(cluster.home, cluster.a);
    cluster.unsubscribe(first);
    cluster.join({.shard = cluster.a, .durable = false});
    cluster.spread();
    cluster.publish(30);
    cluster.release(cluster.home, cluster.a);
    return cluster.delivered();
}

TEST_CASE("No message of a new group goes to the part of the one before", "[R-13][G1]") {
    schedule(old_part_still_stands, {RuleMutant::UnmadePartListed});
}

Violation all_members_are_away() {
    TwoParts cluster;
    cluster.all_away();
    cluster.run(3s, [&] { cluster.trickle(2); });
    if (cluster.queue(cluster.home).messages > 4) return "the backlog grows at the home";
    if (std::min(cluster.queue(cluster.a).messages, cluster.queue(cluster.b).messages) < 50)
        return "the backlog does not grow in all parts";
    cluster.connect(cluster.in_a);
    return cluster.delivered();
}

TEST_CASE("With all members away the backlog grows in the parts, and one member gets all of it",
          "[R-13]") {
    schedule(all_members_are_away,
             {RuleMutant::StalledPartsRefuse, RuleMutant::BacklogAlwaysReturned});
}

Violation parts_are_full() {
    TwoParts cluster({.messages_max = 20});
    cluster.all_away();
    cluster.trickle(100);
    // Each part holds the limit of its member, and the home that of both.
    if (cluster.owed() != 80) return std::to_string(cluster.owed()) + " are acknowledged";
    if (cluster.state(cluster.home).counters().dropped[RefusalReason::QueueFull] != 20 ||
        cluster.state(cluster.a).counters().dropped[RefusalReason::QueueFull] != 0) {
        return "refusals are not counted once";
    }
    cluster.connect(cluster.in_b);
    return cluster.delivered();
}

TEST_CASE("A full part refuses, and only the home tells the publisher", "[R-13][G11]") {
    schedule(parts_are_full, {RuleMutant::PartRefusalIgnored});
}

// The part never runs dry.
Violation home_has_messages_too(bool before_spreading) {
    SpreadCluster cluster;
    SpreadMember& member = cluster.join({.shard = cluster.a, .pace = 4});
    const auto flow = [&] { cluster.publish(5); };
    cluster.disconnect(cluster.join({cluster.a}));  // with one member it would keep its order
    if (before_spreading) cluster.publish(60);
    cluster.spread();
    cluster.publish(20);
    cluster.run(1s, flow);
    if (!before_spreading) cluster.publish(50, kQos2);
    cluster.run(3s, flow);
    if (cluster.queue(cluster.home).messages > 0) return "the home's messages starve";
    member.pace = UINT32_MAX;
    return cluster.delivered();
}

TEST_CASE("A backlog from before, and QoS 2, get their turn beside a busy part", "[R-13]") {
    schedule([] { return home_has_messages_too(true); }, {RuleMutant::HomeGetsNoRoom});
    schedule([] { return home_has_messages_too(false); }, {RuleMutant::HomeGetsNoRoom});
}

TEST_CASE("The home learns of a member's room when the part's backlog expires", "[R-13]") {
    SpreadCluster cluster;
    SpreadMember& member = cluster.join({cluster.a});
    cluster.spread();
    cluster.disconnect(member);
    // The second waits for the next purge.
    for (const uint32_t expiry_s : {1U, 1U, 2U})
        cluster.publish(1, {.expiry_s = expiry_s});
    cluster.publish(1, kQos2);
    cluster.run(3s);
    REQUIRE(cluster.queue(cluster.a).messages == 1);
    cluster.connect(member);
    CHECK(cluster.delivered().empty());
}

Violation home_and_part_fill_one_window() {
    SpreadCluster cluster;
    const SpreadMember& member = cluster.join({cluster.a});
    cluster.spread();
    cluster.hold(cluster.home, cluster.a);
    cluster.publish(10, kQos2);
    cluster.publish(10);
    cluster.release(cluster.home, cluster.a);
    if (cluster.held_by(member) > member.window) return "the member holds more than its window";
    return cluster.delivered();
}

TEST_CASE("The home and a part together give a durable member one window", "[R-13][G11]") {
    schedule(home_and_part_fill_one_window, {RuleMutant::HomePickBeyondWindow});
}

TEST_CASE("A pick that is proposed while its group spreads keeps the retain flag", "[R-13]") {
    SpreadCluster cluster;
    SpreadMember& member = cluster.join({cluster.home});
    cluster.publish(20, {.retain = true});
    cluster.hold(cluster.home, cluster.home);
    cluster.acknowledge(member, 10);
    cluster.stall_disk(cluster.home, true);
    cluster.spread();
    cluster.release(cluster.home, cluster.home);
    cluster.stall_disk(cluster.home, false);
    cluster.publish(5, {.retain = true});
    CHECK(cluster.delivered().empty());
    CHECK(member.retained == 25);
}

Violation hash_strategy_with_a_backlog() {
    SpreadCluster cluster({.strategy = SharedStrategy::HashClientId, .spread_rate = 100});
    SpreadMember& member = cluster.join({.shard = cluster.a, .pace = 2});
    cluster.run(1s, [&] { cluster.publish(10); });
    member.pace = UINT32_MAX;
    if (Violation lost = cluster.delivered(); !lost.empty()) return lost;
    if (Violation early = first_deliveries_in_order(member.received); !early.empty()) return early;
    cluster.run(1s, [&] { cluster.publish(8); });
    return cluster.queue(cluster.home).role == GroupRole::Home ? "" : "it never spreads";
}

TEST_CASE("A hash strategy spreads only when no backlog could be overtaken", "[R-13]") {
    schedule(hash_strategy_with_a_backlog, {RuleMutant::HashSpreadsWithBacklog});
}

TEST_CASE("With a hash strategy a publisher's QoS 1 and QoS 2 meet the same member", "[R-13]") {
    TwoParts cluster({.strategy = SharedStrategy::HashClientId});
    const std::vector<const SpreadMember*> all{
        &cluster.in_a, &cluster.in_b, &cluster.join({cluster.a}), &cluster.join({cluster.home})};
    cluster.run(1s, [&] {
        cluster.publish(2);
        cluster.publish(1, kQos2);
    });
    CHECK(cluster.delivered().empty());
    CHECK(std::ranges::any_of(all, [](const auto* each) { return each->received.size() == 60; }));
}

Violation members_acknowledge_one_by_one() {
    TwoParts cluster;
    const uint64_t before = cluster.reports();
    cluster.run(1s, [&] {
        for (int i = 0; i < 5; ++i) {
            cluster.publish(2);
            cluster.acknowledge(cluster.in_a, 1);
            cluster.acknowledge(cluster.in_b, 1);
        }
    });
    return cluster.reports() - before <= 20 ? cluster.delivered() : "the home sees every message";
}

TEST_CASE("The home hears of a member's room a few times a second", "[R-13]") {
    schedule(members_acknowledge_one_by_one, {RuleMutant::RoomAlwaysReported});
}

// Alone it would need 15 s for its half.
Violation one_member_is_slow() {
    TwoParts cluster;
    cluster.in_a.pace = 1;
    cluster.publish(600);
    if (cluster.held_by(cluster.in_a) > cluster.in_a.window) return "its queue holds the backlog";
    if (Violation late = cluster.delivered(6s); !late.empty()) return late;
    return cluster.state(cluster.a).counters().evictions == 0 ? "" : "it is evicted";
}

TEST_CASE("The backlog of a slow member stays outside its queue, and goes to idle ones",
          "[R-13][G11]") {
    schedule(one_member_is_slow, {RuleMutant::LaggingPartKept});
}

TEST_CASE("A member that hangs keeps one window, and the others get the rest", "[R-13][G11]") {
    TwoParts cluster;
    cluster.in_a.pace = 0;
    cluster.publish(200);
    cluster.run(5s);
    CHECK(cluster.in_b.received.size() == 190);
}

Violation leaders_die() {
    TwoParts cluster;
    cluster.publish(60);
    cluster.hold(cluster.owner, cluster.a);
    cluster.publish(10);
    if (cluster.unanswered() != 5) return "messages do not wait for the part's next leader";
    cluster.lose(cluster.owner, cluster.a);
    cluster.restart(cluster.a);
    cluster.restart(cluster.home);
    cluster.join({cluster.a});
    cluster.publish(5, kQos2);
    return cluster.delivered();
}

TEST_CASE("The next leaders of a part and its home go on with backlog and members", "[R-13][G1]") {
    schedule(leaders_die, {RuleMutant::PartNotLoaded});
}

TEST_CASE("A part without a connected member passes QoS 0 to the home", "[R-13]") {
    TwoParts cluster;
    const SpreadMember& clean = cluster.join({.shard = cluster.spare, .durable = false});
    cluster.all_away();
    cluster.publish(9, {mqtt::QoS::AtMostOnce});
    cluster.run(100ms);
    CHECK(clean.received.size() == 9);
}

}  // namespace
}  // namespace quorate::cluster::rules
