// A shard's leader brings its state to today's rules before it serves.
#include <algorithm>
#include <string>

#include "cluster/exchange/announcements.h"
#include "tests/unit/catch.h"
#include "tests/unit/router/led_shard.h"

namespace quorate::cluster::testing {
namespace {

struct WithOthers {
    Others others;
};

// It has won its election among other nodes, and its node has not finished its start.
struct UnstartedShard : WithOthers, LedShard {
    explicit UnstartedShard(ShardRules rules) : LedShard(&others.nodes, 1, {}, Start::Later) {
        const Incarnation other = make_incarnation(NodeId(2), 1);
        others.peers.learn(NodeId(2), other, other);
        others.peers.learn_feature_level(kFeatureLevel);
        if (rules == ShardRules::Original) return;
        CommandHeader header;
        header.lane.lane_class = LaneClass::Leader;
        std::string command;
        encode_command(command, header, SetLimits{{.queue_messages_max = 7, .rules = rules}});
        REQUIRE(group().propose(command).ok());
        settle();
    }
    [[nodiscard]] bool announced() const {
        return std::ranges::any_of(others.sent, [](const auto& item) {
            return decode_announcement(item.second).has_value();
        });
    }
    void elect_again() {
        const Term term = runner().term();
        runner().on_follower(term);
        runner().on_leader(term.next());
    }
};

TEST_CASE("A leader serves nothing until its shard has today's rules", "[R-3][upgrade]") {
    const ShardRules rules =
        GENERATE(ShardRules::Original, ShardRules::FlowControl, ShardRules::Isolation);
    UnstartedShard shard(rules);
    // Until the start is finished, other replicas may be of a release that lacks those rules.
    CHECK(shard.state().limits().rules == rules);

    shard.runner().start_serving();
    if (GENERATE(false, true)) shard.elect_again();
    CHECK_FALSE(shard.runner().accepts_work());
    CHECK_FALSE(shard.announced());
    Attach attach;
    attach.client_id = "c";
    attach.connection = Node::connection(1);
    const uint64_t early = shard.ask(attach);
    CHECK_FALSE(shard.code(early));
    CHECK(shard.state().session_count() == 0);

    CHECK(shard.state().limits() == ShardLimits{});
    CHECK(shard.runner().serving());
    CHECK(shard.announced());  // which makes the lanes send their commands again
    CHECK(shard.code(shard.ask_again(attach)) == AnswerCode::Applied);
}

TEST_CASE("A leader of a shard with today's rules serves at once, whatever its limits", "[R-3]") {
    UnstartedShard shard(kShardRules);
    shard.runner().start_serving();
    CHECK(shard.runner().serving());
    shard.settle();
    CHECK(shard.state().limits() == ShardLimits{});

    const LogIndex last = shard.last_index();
    shard.elect_again();
    CHECK(shard.runner().serving());
    shard.settle();
    CHECK(shard.last_index() == last);
}

TEST_CASE("A standalone node migrates a shard before it starts to serve", "[upgrade]") {
    LedShard shard(nullptr, 1, {}, LedShard::Start::Later);
    CHECK(shard.runner().led());
    CHECK(shard.state().limits().rules == kFloorShardRules);  // The node runs at the floor.
    CHECK_FALSE(shard.runner().serving());
    shard.runner().start_serving();
    CHECK(shard.runner().serving());
}

TEST_CASE("A leader proposes no older rules, whatever its options say", "[upgrade]") {
    ShardOptions options;
    options.rules = ShardRules::FlowControl;
    LedShard shard(nullptr, 1, options);
    shard.runner().set_client_events(true, false);
    shard.settle();
    CHECK(shard.state().limits().client_events);
    CHECK(shard.state().limits().rules == kFloorShardRules);  // The node runs at the floor.
}

}  // namespace
}  // namespace quorate::cluster::testing
