// A loop of a node whose table leases are out.
#include <chrono>

#include "tests/unit/router/two_nodes.h"

namespace quorate::cluster::testing {
namespace {

using Texts = std::vector<std::string>;

mqtt::MessageView message(std::string_view payload) {
    mqtt::MessageView out;
    out.topic = "t";
    out.payload = payload;
    return out;
}

// Copies reach a loop through a worker of its own node.
void copy(TestNode& to, Ticket ticket, std::string_view payload) {
    to.worker->loop(LoopId(0)).publishes.add(ticket, 0, message(payload));
    to.worker->flush();
    to.loop->receive();
    to.loop->flush();
}

TEST_CASE("Without its table leases a node writes no PUBLISH, and goes on with all else",
          "[R-10]") {
    TestNode a(1);
    TestNode b(2);
    a.leaders.learn(kGroup, Term(1), NodeId(2));
    command(a, 11);
    a.leases.ok = false;
    copy(a, 7, "one");
    answer(b, a, 1);
    deliver(b, a);
    a.loop->receive();
    CHECK(a.sink.publishes.empty());
    CHECK(a.sink.answers == std::vector<uint64_t>{11});
    copy(a, 8, "two");
    a.leases.ok = true;
    copy(a, 9, "three");
    CHECK(a.sink.publishes == Texts{"one", "two", "three"});
}

TEST_CASE("What waits for the leases comes out when they are back, without new mail", "[R-10]") {
    TestNode a(1);
    a.leases.ok = false;
    copy(a, 7, "one");
    a.leases.ok = true;
    a.loop->receive();
    CHECK(a.sink.publishes == Texts{"one"});
    a.loop->receive();
    CHECK(a.sink.publishes.size() == 1);
}

TEST_CASE("Of QoS 0 no more waits for the leases than a thread may have unread", "[R-10][R-9]") {
    TestNode a(1);
    a.leases.ok = false;
    const std::string payload(3000, 'x');
    for (int i = 0; i < 10; ++i)
        copy(a, 0, payload);
    copy(a, 5, "numbered");
    const uint64_t dropped = a.exchange_.dropped();
    CHECK(dropped > 0);
    CHECK(a.exchange_.unread() < 20'000);
    a.leases.ok = true;
    a.loop->receive();
    CHECK(a.sink.publishes.size() + dropped == 11);
    CHECK(a.sink.publishes.back() == "numbered");
    CHECK(a.exchange_.unread() == 0);
}

TEST_CASE("What publishers have waited for too long is given up, and before it who was to get it",
          "[R-10][R-1]") {
    TestNode a(1, std::chrono::seconds(0));
    a.leases.ok = false;
    a.loop->receive();
    CHECK(a.sink.memory_ends == 0);
    copy(a, 7, "one");
    CHECK(a.sink.memory_ends == 1);
    std::vector<Ticket> answered;
    for (const auto& parcels : a.to_worker) {
        for (const auto& parcel : parcels) {
            for (const TakenBatch::Taken& taken : parcel->taken.taken)
                answered.push_back(taken.ticket);
        }
    }
    CHECK(answered == std::vector<Ticket>{7});
    CHECK(a.exchange_.unread() == 0);
    a.leases.ok = true;
    a.loop->receive();
    CHECK(a.sink.publishes.empty());
}

TEST_CASE("No publish leaves for an owner while the leases are out", "[R-10][R-2]") {
    TestNode a(1);
    TestNode b(2);
    const bool gone = GENERATE(false, true);
    mqtt::MessageView publish = message("one");
    publish.qos = mqtt::QoS::AtLeastOnce;
    const GroupId group = group_of(shard_of_topic("t", kLayout));
    a.leaders.learn(group, Term(1), NodeId(2));
    const auto arrived = [&] {
        a.loop->flush();
        deliver(a, b);
        std::size_t items = 0;
        for (const auto& parcel : std::exchange(b.to_worker[group.value() % 2], {})) {
            for (const StreamParcel& stream : parcel->streams)
                items += stream.items.size();
        }
        return items;
    };
    a.loop->receive();
    a.leases.ok = false;
    REQUIRE(a.loop->publish_to_owner(3, publish, false));
    CHECK(arrived() == 0);
    // Nobody asks about QoS 0: it does not wait.
    REQUIRE(a.loop->publish_to_owner(0, message("two"), false));
    CHECK(a.exchange_.dropped() == 1);
    // Nor afterwards, if its client may have gone on elsewhere.
    if (gone) a.loop->publisher_gone(publish.publisher);
    CHECK(a.loop->awaits_gone(publish.publisher) == gone);
    a.leases.ok = true;
    CHECK(arrived() == (gone ? 0 : 1));
    CHECK_FALSE(a.loop->awaits_gone(publish.publisher));
}

}  // namespace
}  // namespace quorate::cluster::testing
