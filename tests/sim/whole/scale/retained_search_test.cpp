// The search for the retained messages of wildcard subscriptions, in a whole cluster.
#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/scale/fleet.h"
#include "tests/unit/catch.h"

namespace quorate::sim::whole {
namespace {

class RetainedFleet : public Fleet {
  public:
    RetainedFleet(uint32_t nodes, uint32_t shards) : Fleet(nodes, shards) {
        pass_until("the start", [this] { return serves(); });
        pass_until_calm();
    }

    Guest& join(uint32_t node, uint32_t expiry_s) {
        guests_.push_back(
            std::make_unique<Guest>(stage(), lines(), fmt::format("g{}", guests_.size())));
        Guest& guest = *guests_.back();
        guest.connect(node, expiry_s);
        pass_until("CONNACK", [&guest] { return guest.idle(); });
        return guest;
    }
    void retain(const std::string& prefix, uint32_t topics) {
        Guest& writer = join(0, 0);
        for (uint32_t number = 0; number < topics; ++number)
            writer.retain(fmt::format("{}/{}", prefix, number), std::to_string(number));
        pass_until("PUBACK", [&writer] { return writer.idle(); });
    }
    void await_values(const Guest& guest, std::size_t count) {
        pass_until("the retained messages", [&] { return values(guest) == count; });
        REQUIRE(stage().violation().empty());
    }
    [[nodiscard]] static std::size_t values(const Guest& guest) {
        std::set<std::string> payloads;
        for (const Guest::Heard& each : guest.heard())
            payloads.insert(each.payload);
        return payloads.size();
    }

  private:
    std::vector<std::unique_ptr<Guest>> guests_;
};

TEST_CASE("the retained search of a wildcard filter costs messages by nodes, not by shards") {
    constexpr uint32_t kFleetNodes = 9;
    constexpr Micros kSpan_us = 4 * kSecond_us;
    RetainedFleet fleet(kFleetNodes, 64);
    for (const uint32_t expiry_s : {0U, 3600U}) {
        const auto messages = [&](const std::string& prefix, mqtt::RetainHandling handling) {
            fleet.retain(prefix, 1);
            Guest& guest = fleet.join(1, expiry_s);
            fleet.pass(2 * kSpan_us);
            const LinkRates rates = fleet.measure([&] {
                guest.subscribe(prefix + "/#", handling);
                fleet.pass(kSpan_us);
            });
            CHECK(guest.heard().size() == (handling == mqtt::RetainHandling::Send ? 1U : 0U));
            const double streams = rates.sent[static_cast<std::size_t>(Purpose::Publishes)];
            return std::pair(streams * kSpan_us / kSecond_us,
                             rates.messages() * kSpan_us / kSecond_us);
        };
        const auto route = messages(fmt::format("a{}", expiry_s), mqtt::RetainHandling::DoNotSend);
        const auto both = messages(fmt::format("b{}", expiry_s), mqtt::RetainHandling::Send);
        INFO("session expiry " << expiry_s);
        CHECK(both.first - route.first < 2 * kFleetNodes + 10);
        // Reading every shard takes about 400 in all. Idle Raft traffic varies by about 100.
        CHECK(both.second - route.second < 200);
    }
}

TEST_CASE("a replay is complete wherever its connection is lost") {
    constexpr uint32_t kTopics = 6;
    RetainedFleet fleet(5, 16);
    fleet.retain("d", kTopics);
    uint32_t before_suback = 0;
    uint32_t midway = 0;
    for (uint32_t step = 1; step <= 60; ++step) {
        Guest& guest = fleet.join(step % 5, 3600);
        guest.subscribe("d/#");
        fleet.pass(Micros{step} * 300);
        const bool granted = guest.granted() > 0;
        const std::size_t had = RetainedFleet::values(guest);
        guest.vanish();
        guest.connect((step + 1) % 5, 3600);
        fleet.pass(2 * kSecond_us);
        if (!granted && guest.heard().empty()) continue;  // the SUBSCRIBE was lost
        fleet.await_values(guest, kTopics);
        before_suback += granted ? 0U : 1U;
        midway += granted && had < kTopics ? 1U : 0U;
    }
    CHECK(before_suback > 0);
    CHECK(midway > 0);
}

TEST_CASE("wildcard subscribers get every retained message while a leader fails") {
    constexpr uint32_t kTopics = 8;
    RetainedFleet fleet(5, 16);
    fleet.retain("d", kTopics);
    std::vector<Guest*> guests;
    for (uint32_t number = 0; number < 10; ++number) {
        guests.push_back(&fleet.join(number % 5, 3600));
        // With the route in place, SUBACK does not wait for the lease of the failed node.
        guests.back()->subscribe("d/#", mqtt::RetainHandling::DoNotSend);
    }
    fleet.pass(kSecond_us);
    fleet.kill_leader_of(cluster::group_of(cluster::shard_of_topic("d/0", {16, 0})));
    for (Guest* guest : guests)
        guest->subscribe("d/#");
    // Those of the failed node have nowhere to return to.
    fleet.pass_until("the retained messages", [&] {
        return std::ranges::count(guests, kTopics, [](const Guest* guest) {
                   return RetainedFleet::values(*guest);
               }) >= 8;
    });
    CHECK(fleet.stage().violation().empty());
}

}  // namespace
}  // namespace quorate::sim::whole
