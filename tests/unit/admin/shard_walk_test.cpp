// Lists of three nodes with 64 shards, and what their pages cost.
#include "broker/admin/shard_walk.h"

#include <algorithm>
#include <numeric>
#include <string>
#include <vector>

#include "broker/admin/services/shard_leaders.h"
#include "broker/inspect/requests.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

class ListedShards {
  public:
    static constexpr uint32_t kShards = 64;

    // Reads one reply's worth from `cursor` on, as the service Shards does, and returns the next.
    std::string list(uint32_t limit, const std::string& cursor) {
        Leaders leaders({[] {
                             return std::vector{NodeId(1), NodeId(2), NodeId(3)};
                         },
                         std::bind_front(&ListedShards::answer, this)},
                        summary);
        ShardWalk walk(kShards, limit);
        REQUIRE(walk.resume(cursor));
        const std::size_t before = listed.size();
        while (walk.goes_on()) {
            v1::ListRequest question;
            question.set_after(walk.after());
            question.set_limit(walk.room());
            const auto page = leaders.page<requests::ListSessions>(
                walk, question, std::mem_fn(&v1::SessionListReply::sessions_size));
            for (const v1::Session& each : page->sessions())
                listed.emplace_back(each.shard(), each.queued());
            walk.advance(page->next(), page->sessions_size());
        }
        if (limit != 0) REQUIRE(listed.size() - before <= limit);
        return walk.cursor();
    }
    // Returns the number of replies.
    uint32_t list_all(uint32_t limit) {
        uint32_t replies = 1;
        for (std::string cursor; !(cursor = list(limit, cursor)).empty();)
            ++replies;
        REQUIRE(listed.size() == std::accumulate(sessions.begin(), sessions.end(), 0U));
        REQUIRE(std::ranges::adjacent_find(listed, std::greater_equal()) == listed.end());
        return replies;
    }

    std::vector<uint32_t> sessions = std::vector<uint32_t>(kShards);  // by shard
    std::vector<std::pair<uint32_t, uint64_t>> listed;
    uint32_t questions = 0;
    uint32_t shard_reads = 0;  // each takes a round of the quorum
    uint32_t entries_made = 0;

  private:
    static NodeId leader_of(uint32_t shard) { return NodeId(shard % 3 + 1); }
    static Result<cluster::ClusterSummary> summary() {
        cluster::ClusterSummary out;
        for (uint32_t shard = 0; shard < kShards; ++shard) {
            out.groups.emplace_back().group = cluster::group_of(ShardId(shard));
            out.groups.back().leader = leader_of(shard);
        }
        return out;
    }

    std::string page_of(uint32_t shard, const v1::ListRequest& asked) {
        ++shard_reads;
        v1::SessionListReply page;
        uint64_t at = asked.after().empty() ? 0 : std::stoul(asked.after());
        const uint64_t end = at + (asked.limit() == 0 ? 500 : asked.limit());
        for (; at < std::min<uint64_t>(end, sessions[shard]); ++at, ++entries_made) {
            v1::Session& added = *page.add_sessions();
            added.set_shard(shard);
            added.set_queued(at);
        }
        if (at == end) page.set_next(std::to_string(at));
        return page.SerializeAsString();
    }
    // As release 0.6.0 does too.
    void answer(NodeId node, const std::string& bytes, const cluster::BrokerReply& reply) {
        ++questions;
        const cluster::RawRequest raw = *cluster::RawRequest::decode(bytes);
        v1::ListRequest asked;
        if (!cluster::decode_question(raw, asked)) return reply(cluster::malformed_request());
        if (raw.envelope == cluster::Envelope::Shard)
            return reply(page_of(raw.shard.value(), asked));
        v1::FirstPages first;
        for (uint32_t shard = raw.shard.value(); shard < kShards; ++shard) {
            if (leader_of(shard) != node) continue;
            v1::FirstPages::Page& page = *first.add_pages();
            page.set_shard(shard);
            page.set_answer(page_of(shard, asked));
        }
        reply(first.SerializeAsString());
    }
};

TEST_CASE("a list in pages reads each entry and each shard about once", "[admin]") {
    for (const uint32_t each : {0U, 1U, 3U, 10U, 107U, 1000U}) {
        CAPTURE(each);
        ListedShards shards;
        std::ranges::fill(shards.sessions, each);
        const uint32_t replies = shards.list_all(100);
        CHECK(shards.entries_made <= shards.listed.size() + 200);
        CHECK(shards.shard_reads <= 2 * ListedShards::kShards + replies);
        CHECK(shards.questions <= (each <= 1 ? 6 : ListedShards::kShards + replies));
    }
}

TEST_CASE("a page that its shard fills takes one question", "[admin]") {
    ListedShards shards;
    std::ranges::fill(shards.sessions, 1000);
    CHECK(shards.list(100, "shard-7:").starts_with("shard-7:"));
    CHECK(shards.questions == 1);
    CHECK(shards.entries_made == 100);
}

TEST_CASE("a list without a limit asks each node once for its first pages", "[admin]") {
    ListedShards shards;
    std::ranges::fill(shards.sessions, 107);
    shards.sessions[5] = 600;
    CHECK(shards.list_all(0) == 1);
    CHECK(shards.questions == 4);
}

TEST_CASE("pages keep their limit when later shards hold more than the first", "[admin]") {
    for (const uint32_t limit : {1U, 7U, 100U}) {
        ListedShards shards;
        for (uint32_t shard = 40; shard < ListedShards::kShards; shard += 3)
            shards.sessions[shard] = shard;
        const auto pages = shards.list_all(limit);
        CHECK(pages <= shards.listed.size() / limit + 1);
    }
}

TEST_CASE("a walk goes on only from a cursor of its own parts", "[admin]") {
    ShardWalk walk(2, 0, {NodeId(3)});
    for (const char* cursor : {"x", "shard-2:", "node-1:", "shard-1", "shard-1:7", "shard-1:zz"})
        CHECK_FALSE(walk.resume(cursor));
    REQUIRE(walk.resume("shard-1:61"));
    CHECK(walk.after() == "a");
    walk.advance("");
    CHECK(walk.cursor() == "node-3:");
    walk.advance("");
    CHECK(walk.cursor().empty());
}

}  // namespace
}  // namespace quorate::broker
