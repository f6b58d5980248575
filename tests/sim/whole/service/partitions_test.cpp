// Sessions with the queue limits of a connector's partitions, on three nodes: QoS 0 reaches
// them through their shards' logs, attached or not, while the leader of one of these fails.
#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "broker/queues/queue_rules.h"
#include "proto/base/hash.h"
#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::whole {
namespace {

class PartitionScenario {
  public:
    explicit PartitionScenario(uint64_t seed, uint16_t partitions = 2)
        : cluster_(seed), count_(partitions) {
        std::vector<broker::QueueRule> rules(count_);
        for (uint16_t i = 0; i < count_; ++i) {
            rules[i].client_ids = {id_of(i)};
            rules[i].limits = {1000, 1U << 20U, cluster::QueuePolicy::Reject, i, count_, true};
            partitions_.emplace_back(cluster_.stage(), cluster_.lines(), id_of(i));
        }
        Loops& loops = *cluster_.site(kHome).process()->loops();
        for (uint32_t loop = 0; loop < loops.count(); ++loop) {
            loops.front_end(loop).context().options.queue_rules =
                std::make_shared<const broker::QueueRules>(rules);
        }
        publisher_.connect(kHome, 0);
        ordinary_.connect(kHome, UINT32_MAX);
        ordinary_.subscribe("t/#");
        await_replay();
        publish(true, true);
        attach();
        for (Guest& partition : partitions_)
            partition.subscribe("t/#");
        await_replay();
    }

    void attach() {
        for (Guest& partition : partitions_)
            partition.connect(kHome, UINT32_MAX);
        await_idle();
    }
    void detach() {
        for (Guest& partition : partitions_)
            partition.leave();
        cluster_.pass(kSecond_us);
    }

    // Two messages to each topic, or one that is retained. `owed`: no fault may lose them.
    void publish(bool owed, bool retained = false) {
        for (uint32_t i = 0; i < (retained ? 1 : 2) * kTopics; ++i) {
            const std::string topic = fmt::format("t/{}", i % kTopics);
            const std::string payload = std::to_string(topics_.size());
            topics_.push_back(topic);
            if (owed) owed_.insert(payload);
            publisher_.publish_qos0(topic, payload, retained);
        }
        if (owed) cluster_.pass(kSecond_us);
    }

    // Acknowledged messages, one to each topic.
    void publish_durably() {
        for (uint32_t i = 0; i < kTopics; ++i) {
            const std::string payload = std::to_string(topics_.size());
            topics_.push_back(fmt::format("t/{}", i));
            owed_.insert(payload);
            durable_.insert(payload);
            publisher_.publish(topics_.back(), payload, 3600);
            await_idle();
        }
    }

    // The most shards that a node sends one topic to, without that of the ordinary subscriber.
    [[nodiscard]] std::size_t widest_fan_out() {
        std::size_t widest = 0;
        for (uint32_t node = 0; node < 3; ++node) {
            Loops& loops = *cluster_.site(node).process()->loops();
            for (uint32_t i = 0; i < kTopics; ++i) {
                cluster::Destinations found;
                REQUIRE(loops.front_end(0).context().port->match(fmt::format("t/{}", i), found));
                std::erase_if(found.shards, [this](const cluster::ShardRoute& route) {
                    return route.shard == shard_of("ordinary", cluster_.stage().plan.shards);
                });
                widest = std::max(widest, found.shards.size());
            }
        }
        return widest;
    }

    void kill_a_leader_under_load() {
        const GroupId group = cluster::group_of(shard_of(id_of(0), cluster_.stage().plan.shards));
        REQUIRE(cluster_.hand_to(group, kVictim));
        publish(false);
        Random random = cluster_.stage().random("partitions");
        cluster_.stage().after(random.below(10'000),
                               [this] { cluster_.site(kVictim).crash(kSecond_us, true); });
        cluster_.pass(kSecond_us / 2);
        publish(false);
        cluster_.pass(20 * kSecond_us);
        await_idle();
    }

    void check() {
        cluster_.pass(kSecond_us);
        std::set<std::string> received;
        for (uint16_t i = 0; i < count_; ++i) {
            std::map<std::string, std::size_t> newest;
            for (const Guest::Heard& heard : partitions_[i].heard()) {
                const std::size_t number = std::stoull(heard.payload);
                CHECK(hash64(topics_[number]) % count_ == i);
                CHECK(heard.id != PacketId());
                if (!received.insert(heard.payload).second) continue;
                CHECK(std::exchange(newest[topics_[number]], number) <= number);
            }
            CHECK((count_ > 2 || !newest.empty()));
        }
        std::set<std::string> live;
        for (const Guest::Heard& heard : ordinary_.heard()) {
            if (durable_.contains(heard.payload)) {
                live.insert(heard.payload);
                continue;
            }
            CHECK(heard.id == PacketId());
            CHECK(live.insert(heard.payload).second);
        }
        for (const std::string& payload : owed_) {
            INFO("message " << payload);
            CHECK((received.contains(payload) && live.contains(payload)));
        }
    }

  private:
    static constexpr uint32_t kTopics = 8;
    static constexpr uint32_t kHome = 0;  // of all clients
    static constexpr uint32_t kVictim = 1;

    static std::string id_of(uint16_t partition) { return fmt::format("partition-{}", partition); }
    void await_idle() {
        REQUIRE(cluster_.pass_until([this] {
            return publisher_.idle() && ordinary_.idle() &&
                   std::ranges::all_of(partitions_, &Guest::idle);
        }));
    }
    // Live messages may overtake the retained ones that follow a SUBACK.
    void await_replay() {
        await_idle();
        cluster_.pass(kSecond_us);
    }

    Bystander cluster_;
    uint16_t count_;  // of partitions
    Guest publisher_{cluster_.stage(), cluster_.lines(), "publisher"};
    Guest ordinary_{cluster_.stage(), cluster_.lines(), "ordinary"};
    std::deque<Guest> partitions_;
    std::vector<std::string> topics_;  // by payload
    std::set<std::string> owed_;
    std::set<std::string> durable_;  // of those, what was published at QoS 1
};

TEST_CASE("partitions queue their own QoS 0 messages in order, and others get them as before") {
    for (uint64_t seed = 1; seed <= test::rounds(4); ++seed) {
        INFO("seed " << seed);
        PartitionScenario scenario(seed);
        scenario.publish(true);
        scenario.detach();
        scenario.publish(true);
        scenario.kill_a_leader_under_load();
        scenario.publish(true);
        scenario.attach();
        scenario.kill_a_leader_under_load();
        scenario.publish(true);
        scenario.check();
    }
}

TEST_CASE("of the shards of 16 partitions only one gets a message, also after a leader's crash") {
    for (uint64_t seed = 1; seed <= test::rounds(2); ++seed) {
        INFO("seed " << seed);
        PartitionScenario scenario(seed, 16);
        CHECK(scenario.widest_fan_out() == 1);
        scenario.publish_durably();
        scenario.kill_a_leader_under_load();
        CHECK(scenario.widest_fan_out() == 1);
        scenario.publish_durably();
        scenario.publish(true);
        scenario.check();
    }
}

}  // namespace
}  // namespace quorate::sim::whole
