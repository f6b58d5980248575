#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/services/spread_queues.h"
#include "broker/admin/topic_views.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

v1::SharedQueue shared_row(const std::string& group, uint32_t members, uint64_t queued,
                           const std::vector<uint32_t>& part_shards = {}) {
    v1::SharedQueue row;
    row.set_group(group);
    row.set_members(members);
    row.set_queued(queued);
    row.set_queued_bytes(queued * 10);
    row.set_queue_messages_max(std::max(members, 1U) * 1000);
    row.set_queue_bytes_max(uint64_t{row.queue_messages_max()} * 10);
    for (const uint32_t shard : part_shards)
        row.add_part_queues()->set_shard(shard);
    row.set_parts(static_cast<uint32_t>(part_shards.size()));
    return row;
}

// Shards that answer with one part a page. One that is not listed has no leader.
struct ShardsWithParts {
    std::map<uint32_t, std::vector<v1::SharedQueue>> parts;
    int questions = 0;
    SpreadQueues spread{
        [this](ShardId shard, const std::string& after) -> Result<v1::SharedQueueListReply> {
            ++questions;
            const auto found = parts.find(shard.value());
            if (found == parts.end()) return Error{ErrorCode::NotLeader, "no leader"};
            v1::SharedQueueListReply page;
            const std::size_t at = after.empty() ? 0 : std::stoul(after);
            if (at < found->second.size()) *page.add_groups() = found->second[at];
            if (at + 1 < found->second.size()) page.set_next(std::to_string(at + 1));
            return page;
        }};

    v1::SharedQueueListReply listed(const std::vector<v1::SharedQueue>& homes,
                                    uint64_t queued_min = 0) {
        v1::SharedQueueListReply page;
        page.mutable_groups()->Add(homes.begin(), homes.end());
        spread.complete(page, queued_min);
        return page;
    }
};

TEST_CASE("a spread group is one row with the backlog and limits of all its queues", "[R-13]") {
    ShardsWithParts shards;
    shards.parts[1] = {shared_row("a", 7, 999), shared_row("b", 2, 20)};
    shards.parts[2] = {shared_row("b", 0, 300)};
    shards.parts[3] = {shared_row("b", 1, 4000)};  // of an earlier group, which the home disowns
    const auto page = shards.listed({shared_row("b", 3, 1, {1, 2})});
    REQUIRE(page.groups_size() == 1);
    const v1::SharedQueue& group = page.groups(0);
    CHECK(group.members() == 3);
    CHECK(group.queued() == 321);
    CHECK(group.queued_bytes() == 3210);
    CHECK(group.queue_messages_max() == 5000);
    CHECK(group.queue_bytes_max() == 50'000);
    REQUIRE(group.part_queues_size() == 2);
    CHECK(group.part_queues(0).members() == 2);
    CHECK(group.part_queues(1).shard() == 2);
    CHECK(group.part_queues(1).queued() == 300);
    CHECK(page.missing().empty());
}

TEST_CASE("the minimum length of a listing applies to home and parts together", "[R-13]") {
    ShardsWithParts shards;
    shards.parts[1] = {shared_row("a", 1, 6), shared_row("b", 1, 5)};
    const auto page = shards.listed(
        {shared_row("a", 1, 4, {1}), shared_row("b", 1, 4, {1}), shared_row("c", 1, 10)}, 10);
    REQUIRE(page.groups_size() == 2);
    CHECK(page.groups(0).group() == "a");
    CHECK(page.groups(1).group() == "c");
}

TEST_CASE("a listing asks a shard for its parts once, and only if a group has one", "[R-13]") {
    ShardsWithParts shards;
    shards.parts[1] = {shared_row("b", 1, 5)};
    CHECK(shards.listed({shared_row("a", 1, 4)}).groups(0).queued() == 4);
    CHECK(shards.questions == 0);
    CHECK(shards.listed({shared_row("b", 1, 4, {1})}).groups(0).queued() == 9);
    CHECK(shards.listed({shared_row("c", 1, 4, {1})}).groups(0).queued() == 4);
    CHECK(shards.questions == 1);
}

TEST_CASE("a shard that does not list its parts is named as missing", "[R-13]") {
    ShardsWithParts shards;
    shards.parts[1] = {shared_row("a", 1, 5)};
    const auto page = shards.listed({shared_row("a", 2, 1, {1, 2}), shared_row("b", 1, 1, {2})});
    CHECK(page.groups(0).queued() == 6);
    CHECK(page.groups(0).parts() == 2);
    CHECK(page.groups(0).part_queues_size() == 1);
    REQUIRE(page.missing_size() == 1);
    CHECK(page.missing(0).part() == "shard-2");
    CHECK(page.missing(0).why() == "no leader");
}

TEST_CASE("the summed limits of a spread group do not wrap around", "[R-13]") {
    v1::SharedQueue home = shared_row("a", 1, 0, {1});
    home.set_queue_messages_max(UINT32_MAX - 1);
    home.set_queue_bytes_max(UINT64_MAX - 1);
    ShardsWithParts shards;
    shards.parts[1] = {shared_row("a", 1, 0)};
    const auto page = shards.listed({home});
    CHECK(page.groups(0).queue_messages_max() == UINT32_MAX);
    CHECK(page.groups(0).queue_bytes_max() == UINT64_MAX);
}

TEST_CASE("a topic has a spread group once, at the node that leads its home", "[R-13]") {
    const auto fill_group = [](v1::TopicGroup& group, const char* name, uint32_t members) {
        group.set_name(name);
        group.set_members(members);
        group.set_queued(uint64_t{members} * 10);
    };
    std::map<NodeId, v1::TopicPart> answers;
    fill_group(*answers[NodeId(1)].add_group_parts(), "g/t", 1);
    fill_group(*answers[NodeId(2)].add_groups(), "g/t", 6);
    fill_group(*answers[NodeId(3)].add_group_parts(), "g/t", 2);
    fill_group(*answers[NodeId(3)].add_group_parts(), "ended/t", 1);
    NodeDoor door;
    door.running = [] { return std::vector{NodeId(1), NodeId(2), NodeId(3)}; };
    door.ask = [&](NodeId node, const std::string&, const cluster::BrokerReply& reply) {
        reply(answers.at(node).SerializeAsString());
    };
    v1::TopicExplainReply reply;
    reply.set_topic("t");
    explain_topic(NodeAsker(door), {}, reply);
    REQUIRE(reply.groups_size() == 1);
    CHECK(reply.groups(0).members() == 6);
    CHECK(reply.groups(0).queued() == 90);
    CHECK(reply.groups(0).parts() == 2);
    CHECK(reply.groups(0).node() == 2);
}

}  // namespace
}  // namespace quorate::broker
