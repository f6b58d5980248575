// Reads of a history on three nodes: from any node, at its end, and at a deposed leader (G13).
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/queues/queue_rules.h"
#include "cluster/mutants.h"
#include "proto/base/hash.h"
#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/unit/catch.h"

namespace quorate::sim::whole {
namespace {

using cluster::HistoryCode;
using cluster::HistoryPage;

class HistoryScenario {
  public:
    explicit HistoryScenario(uint64_t seed) : nodes_(seed) {
        std::vector<broker::QueueRule> rules(1);
        rules[0].client_ids = {kId};
        rules[0].limits = {1000, 1U << 20U, cluster::QueuePolicy::DropOldest, 0, 1, false, 3600};
        Loops& loops = *nodes_.site(home_).process()->loops();
        for (uint32_t loop = 0; loop < loops.count(); ++loop) {
            loops.front_end(loop).context().options.queue_rules =
                std::make_shared<const broker::QueueRules>(rules);
        }
        publisher_.connect(home_, 0);
        holder_.connect(home_, UINT32_MAX);
        holder_.subscribe("t/#");
        REQUIRE(nodes_.pass_until([this] { return holder_.idle(); }));
        publish();
    }

    void publish() {
        publisher_.publish("t/a", "x", 3600);
        REQUIRE(nodes_.pass_until([this] { return publisher_.idle(); }));
    }

    // Asks as the admin API of that node does.
    void ask(uint32_t node, std::optional<uint64_t> after = {}) {
        page_.reset();
        cluster::HistoryQuery query{kId};
        query.after = after;
        query.waits = after.has_value();
        nodes_.stage().after(0, node, [this, node, query] {
            cluster::WorkerServices& services =
                nodes_.site(node).process()->shard(shard_).services();
            services.history_client().ask(shard_, ++tokens_, query,
                                          [this](const HistoryPage& page) { page_ = page; });
            services.outbound().flush();
        });
    }
    // Nothing: no answer came in that time.
    const std::optional<HistoryPage>& answer(Micros within) {
        nodes_.pass(within);
        return page_;
    }

    // The leader stands still while the others elect another and record a second message.
    std::optional<HistoryPage> read_at_deposed_leader() {
        for (const uint32_t other : {home_, (home_ + 1) % 3})
            nodes_.links().cut_both(leader_, other);
        nodes_.stage().stand_still(leader_, nodes_.stage().now() + 100 * kSecond_us);
        publish();
        nodes_.stage().stand_still(leader_, 0);
        ask(leader_);
        return answer(5 * kSecond_us);
    }

  private:
    static constexpr const char* kId = "recorder";

    Bystander nodes_;
    const ShardId shard_ = shard_of(kId, nodes_.stage().plan.shards);
    const uint32_t leader_ = nodes_.leader(cluster::group_of(shard_));  // at first
    const uint32_t home_ = (leader_ + 1) % 3;                           // of the clients
    Guest holder_{nodes_.stage(), nodes_.lines(), kId};
    Guest publisher_{nodes_.stage(), nodes_.lines(), "publisher"};
    uint64_t tokens_ = 0;
    std::optional<HistoryPage> page_;
};

TEST_CASE("Every node reads what was acknowledged, and a follower is woken by the next message") {
    HistoryScenario history(1);
    for (uint32_t node = 0; node < 3; ++node) {
        history.publish();
        history.ask(node);
        CHECK(history.answer(kSecond_us / 2).value().messages.size() == node + 2);
    }
    history.ask(2, 4);
    CHECK_FALSE(history.answer(kSecond_us / 2));
    history.publish();
    CHECK(history.answer(kSecond_us / 5).value().messages.size() == 1);
    history.ask(2, 5);
    const HistoryPage empty = history.answer(3 * kSecond_us / 2).value();
    CHECK(empty.code == HistoryCode::Ok);
    CHECK(empty.complete);
    CHECK(empty.next == 5);
}

TEST_CASE("A deposed leader answers a read with an error; without its round, with a short page") {
    CHECK(HistoryScenario(2).read_at_deposed_leader().value().code == HistoryCode::Unavailable);
    if (!kWithMutants) return;
    cluster::rule_mutant = cluster::RuleMutant::HistoryWithoutRound;
    const std::optional<HistoryPage> page = HistoryScenario(2).read_at_deposed_leader();
    cluster::rule_mutant = cluster::RuleMutant::None;
    CHECK((page.value().complete && page->messages.size() == 1));
}

}  // namespace
}  // namespace quorate::sim::whole
