#include "cluster/sessions/shared_dispatcher.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

Destination session(uint64_t id) {
    return Destination::to_session(ShardId(0), SessionId(id));
}

std::vector<GroupMember> members(uint64_t count) {
    std::vector<GroupMember> out;
    for (uint64_t i = 1; i <= count; ++i) {
        out.push_back({session(i), mqtt::QoS::AtLeastOnce, RouteSerial(i)});
    }
    return out;
}

SharedDispatcher dispatcher(SharedStrategy strategy, uint64_t count, uint32_t room,
                            uint64_t seed = 7) {
    SharedDispatcher out(strategy, seed);
    out.set_members(members(count));
    for (uint64_t i = 1; i <= count; ++i)
        out.set_room(session(i), room, 0);
    return out;
}

uint64_t picked(SharedDispatcher& from, const SharedMessage& message = {}) {
    const auto member = from.pick(message);
    return member ? member->member.session.value() : 0;
}

TEST_CASE("A member is overdue once per absence, and only while another is connected") {
    SharedDispatcher group = dispatcher(SharedStrategy::RoundRobin, 2, 1);
    group.all_durable_away();
    CHECK(group.take_overdue(0, 20).empty());
    CHECK_FALSE(group.watches_absences());
    group.set_connected(session(2), true);
    CHECK(group.take_overdue(30, 20) == std::vector{session(1)});
    CHECK_FALSE(group.watches_absences());
    group.set_connected(session(1), true);
    group.set_connected(session(1), false);
    CHECK(group.take_overdue(40, 20).empty());
    CHECK(group.take_overdue(59, 20).empty());
    CHECK(group.take_overdue(60, 20) == std::vector{session(1)});
}

TEST_CASE("Round robin goes round and passes over a member without room", "[MQTT-4.8.2-3]") {
    auto group = dispatcher(SharedStrategy::RoundRobin, 3, 2);
    CHECK(picked(group) == 1);
    CHECK(picked(group) == 2);
    CHECK(picked(group) == 3);
    group.set_room(session(1), 0, 0);
    CHECK(picked(group) == 2);
    CHECK(picked(group) == 3);
    CHECK(picked(group) == 0);
    group.unpick(session(3));
    CHECK(picked(group) == 3);
}

TEST_CASE("Members that are away get only QoS 0, and only while none is connected", "[G11]") {
    const SharedMessage qos0{0, 0, mqtt::QoS::AtMostOnce};
    auto group = dispatcher(SharedStrategy::RoundRobin, 4, 100);
    group.all_durable_away();
    CHECK(picked(group) == 0);
    CHECK(picked(group, qos0) == 1);
    CHECK(picked(group, qos0) == 2);
    group.set_connected(session(1), true);
    group.set_connected(session(4), true);
    CHECK(picked(group, qos0) == 4);
    CHECK(picked(group) == 1);
    CHECK(picked(group) == 4);
    group.set_room(session(1), 0, 0);
    group.set_room(session(4), 0, 0);
    CHECK(picked(group) == 0);
}

TEST_CASE("Hash strategies keep a publisher or a topic with its member") {
    auto by_client = dispatcher(SharedStrategy::HashClientId, 3, 100);
    auto by_topic = dispatcher(SharedStrategy::HashTopic, 3, 100);
    for (uint64_t i = 0; i < 30; ++i) {
        CHECK(picked(by_client, {i % 3, i}) == i % 3 + 1);
        CHECK(picked(by_topic, {i, i % 3}) == i % 3 + 1);
    }
    by_client.set_room(session(2), 0, 0);
    CHECK(picked(by_client, {1, 0}) == 0);
    CHECK(picked(by_client, {.publisher = 1, .now_ms = SharedDispatcher::kPatience_ms}) == 3);
}

TEST_CASE("Sticky stays with a member until it stalls or leaves") {
    auto group = dispatcher(SharedStrategy::Sticky, 3, 3);
    const uint64_t first = picked(group);
    CHECK(picked(group) == first);
    CHECK(picked(group) == first);
    CHECK(picked(group) == 0);
    const uint64_t second = picked(group, {.now_ms = SharedDispatcher::kPatience_ms});
    CHECK(second != 0);
    CHECK(second != first);
    CHECK(picked(group) == second);
    auto left = members(3);
    std::erase_if(left, [&](const GroupMember& m) { return m.member == session(second); });
    group.set_members(left);
    CHECK(picked(group) != second);
}

TEST_CASE("Random reaches everybody, as before for the same seed and otherwise for another") {
    auto one = dispatcher(SharedStrategy::Random, 4, 1000);
    auto two = dispatcher(SharedStrategy::Random, 4, 1000);
    auto other = dispatcher(SharedStrategy::Random, 4, 1000, 8);
    std::vector<int> counts(5);
    int alike = 0;
    for (int i = 0; i < 1000; ++i) {
        const uint64_t member = picked(one);
        CHECK(member == picked(two));
        alike += member == picked(other) ? 1 : 0;
        ++counts[member];
    }
    for (std::size_t i = 1; i <= 4; ++i)
        CHECK(counts[i] > 150);
    CHECK(alike < 350);  // a quarter by chance
}

TEST_CASE("The room of those that stay outlives a change of members") {
    auto group = dispatcher(SharedStrategy::RoundRobin, 2, 5);
    auto next = members(3);
    next.erase(next.begin());
    group.set_members(next);
    CHECK(group.members() == 2);
    CHECK(group.idle_room() == 5 + 1);  // a new member has room for one
}

TEST_CASE("Nobody is picked where nobody is or has room") {
    SharedDispatcher group(SharedStrategy::Random, 1);
    CHECK_FALSE(group.pick({}).has_value());
    group = dispatcher(SharedStrategy::Random, 2, 0);
    CHECK_FALSE(group.pick({}).has_value());
}

}  // namespace
}  // namespace quorate::cluster
