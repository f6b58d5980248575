// Schedules of R-0 and R-4 for a page that has the retained messages of several shards.
#include <string>
#include <vector>

#include "tests/unit/catch.h"
#include "tests/unit/rules/network.h"

namespace quorate::cluster::rules {
namespace {

// A worker has read shards 0 and 1. Before its page arrives, shard 1 gets a new owner, which sends
// the session a newer value.
Violation joined_page_of_a_deposed_owner() {
    constexpr ShardLayout kTwoShards{2, 0};
    ReplicatedShard shard(shard_of("c", kTwoShards.shards), kTwoShards.shards);
    LaneEnd loop(NodeId(1), shard.id());
    const auto session =
        std::get<AttachResult>(loop.ask(shard, attach({.connection = connection(1)})).result);
    const SubscriptionRequest request{
        .filter = "t/#", .qos = mqtt::QoS::AtLeastOnce, .replay = true};
    const Answer subscribed = loop.ask(shard, Subscribe{session.session, session.epoch, {request}});
    std::string topic = "t/x";
    while (shard_of_topic(topic, kTwoShards) != ShardId(1))
        topic += 'x';

    LaneEnd deposed(NodeId(2), shard.id(), LaneClass::Publish);
    const std::string older = message(topic, "older", 1, true);
    Replay page;
    page.session = session.session;
    page.filter = request.filter;
    page.id = std::get<SubscribeResult>(subscribed.result).filters.at(0).replay;
    page.messages = {older};
    page.ahead = {ShardId(0), ShardId(1)};
    page.fences = {{ShardId(1), Term(1)}};
    const Wire delayed = deposed.send(page, SourceFence{ShardId(0), Term(1)});

    LaneEnd successor(NodeId(3), shard.id(), LaneClass::Publish);
    const std::string newer = message(topic, "newer", 1, true);
    (void)successor.deliver(
        shard, successor.send(Enqueue{newer, {}, {}}, SourceFence{ShardId(1), Term(2)}));
    shard.move();
    (void)deposed.deliver(shard, delayed);

    Replay end;
    end.session = page.session;
    end.filter = page.filter;
    end.id = page.id;
    (void)loop.ask(shard, end);
    if (shard.queue("c") != std::vector<std::string>{"newer"})
        return "an older value follows the newer one";
    return {};
}

TEST_CASE("A joined page is refused if any of its owners is deposed", "[R-0][R-4][G4]") {
    schedule(joined_page_of_a_deposed_owner, {RuleMutant::JoinedPageUnfenced});
}

}  // namespace
}  // namespace quorate::cluster::rules
