// mqtt.copy_per_identifier on three nodes: a durable session is owed one copy for each identifier,
// also by a leader that has loaded its subscriptions from disk.
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/base/hash.h"
#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::whole {
namespace {

class CopyScenario {
  public:
    explicit CopyScenario(uint64_t seed) : nodes_(seed) {
        Loops& loops = *nodes_.site(kHome).process()->loops();
        for (uint32_t loop = 0; loop < loops.count(); ++loop)
            loops.front_end(loop).context().options.subscriptions.copy_per_identifier = true;
        publisher_.connect(kHome, 0);
        reader_.connect(kHome, UINT32_MAX);
        reader_.subscribe("t/#", mqtt::RetainHandling::Send, 1);
        reader_.subscribe("t/a", mqtt::RetainHandling::Send, 2);
        reader_.subscribe("t/+");
        reader_.subscribe("+/a");
        await_idle();
    }

    void leave() {
        reader_.leave();
        await_idle();
    }

    void publish_while_the_leader_crashes() {
        const GroupId group = cluster::group_of(shard_of("reader", nodes_.stage().plan.shards));
        REQUIRE(nodes_.hand_to(group, kVictim));
        for (int i = 0; i < 20; ++i)
            publisher_.publish("t/a", std::to_string(published_++), 3600);
        nodes_.stage().after(random_.below(10'000),
                             [this] { nodes_.site(kVictim).crash(kSecond_us, true); });
        nodes_.pass(20 * kSecond_us);
        await_idle();
    }

    void return_and_check() {
        reader_.connect(kHome, UINT32_MAX);
        await_idle();
        nodes_.pass(2 * kSecond_us);
        using Copies = std::set<std::pair<std::string, std::vector<uint32_t>>>;
        Copies heard;
        for (const Guest::Heard& each : reader_.heard())
            heard.emplace(each.payload, each.subscription_ids);
        Copies owed;
        for (uint32_t i = 0; i < published_; ++i) {
            const std::string payload = std::to_string(i);
            owed.insert({{payload, {}}, {payload, {1}}, {payload, {2}}});
        }
        CHECK(heard == owed);
    }

  private:
    static constexpr uint32_t kHome = 0;  // of both clients
    static constexpr uint32_t kVictim = 1;

    void await_idle() {
        REQUIRE(nodes_.pass_until([this] { return publisher_.idle() && reader_.idle(); }));
    }

    Bystander nodes_;
    Random random_ = nodes_.stage().random("copies");
    Guest publisher_{nodes_.stage(), nodes_.lines(), "publisher"};
    Guest reader_{nodes_.stage(), nodes_.lines(), "reader"};
    uint32_t published_ = 0;
};

TEST_CASE("each Subscription Identifier keeps its own copy through crashes of the leader") {
    for (uint64_t seed = 1; seed <= test::rounds(3); ++seed) {
        INFO("seed " << seed);
        CopyScenario scenario(seed);
        scenario.publish_while_the_leader_crashes();
        scenario.leave();
        scenario.publish_while_the_leader_crashes();
        scenario.return_and_check();
    }
}

}  // namespace
}  // namespace quorate::sim::whole
