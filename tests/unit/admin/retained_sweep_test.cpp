#include "broker/admin/services/retained_sweep.h"

#include <set>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

// Three shards whose steps take one topic each.
struct SweptShards {
    std::vector<std::set<std::string>> topics{{"a", "b", "c"}, {}, {"d", "e", "f"}};
    std::function<Status(const std::string& topic, bool dry_run)> fault;
    bool hurried = false;

    Result<v1::RemoveMatchingReply> answer(ShardId shard, const v1::RemoveMatchingRequest& asked) {
        std::set<std::string>& held = topics.at(shard.value());
        const auto found = held.upper_bound(asked.after());
        if (found == held.end()) return v1::RemoveMatchingReply();
        if (const Status failed = fault ? fault(*found, asked.dry_run()) : Status(); !failed.ok())
            return failed.error();
        v1::RemoveMatchingReply step;
        step.set_removed(1);
        step.add_examples(*found);
        step.set_next(*found);
        if (!asked.dry_run()) held.erase(found);
        return step;
    }

    Result<v1::RemoveMatchingReply> sweep(bool dry_run, const std::string& after = "",
                                          const std::string& filter = "#") {
        v1::RemoveMatchingRequest request;
        request.set_filter(filter);
        request.set_dry_run(dry_run);
        request.set_after(after);
        const auto ask = std::bind_front(&SweptShards::answer, this);
        v1::RemoveMatchingReply reply;
        const Status done = sweep_retained({3, ask, [this] { return !hurried; }}, request, reply);
        if (!done.ok()) return done.error();
        return reply;
    }
};

TEST_CASE("a dry run of a deletion by filter counts what the deletion removes", "[admin]") {
    SweptShards shards;
    const auto counted = shards.sweep(true);
    CHECK(counted->removed() == 6);
    CHECK(counted->examples_size() == RetainedSweep::kExamplesMax);
    CHECK(sweep_outcome(*shards.sweep(false)) == "6 messages removed");
    CHECK(shards.sweep(true)->removed() == 0);
}

TEST_CASE("calls that run out of time continue each other and count each topic once", "[admin]") {
    for (const bool dry_run : {true, false}) {
        SweptShards shards;
        shards.hurried = true;
        CHECK(sweep_outcome(*shards.sweep(true)).ends_with("stopped before the end"));
        uint64_t total = 0;
        std::string after;
        do {
            const auto reply = shards.sweep(dry_run, after);
            REQUIRE(reply->removed() <= 1);
            total += reply->removed();
            after = reply->next();
        } while (!after.empty());
        CHECK(total == 6);
    }
}

TEST_CASE("a shard that fails half way is named, and only certain removals count", "[admin]") {
    for (const bool proposed : {false, true}) {
        SweptShards shards;
        shards.fault = [proposed](const std::string& topic, bool dry_run) -> Status {
            if (topic != "b" || dry_run == proposed) return {};
            return Error{ErrorCode::Unavailable, "silence"};
        };
        const auto reply = shards.sweep(false);
        CHECK(sweep_outcome(*reply) == "4 messages removed; 1 shards failed");
        CHECK(reply->missing(0).part() == "shard-0");
        CHECK(reply->missing(0).why().starts_with("more may have been removed") == proposed);
        CHECK(shards.topics[0] == std::set<std::string>{"b", "c"});
    }
}

TEST_CASE("a wrong filter or cursor removes nothing", "[admin]") {
    SweptShards shards;
    for (const char* filter : {"", "a/#/b", "a+"})
        CHECK_FALSE(shards.sweep(false, "", filter).ok());
    for (const char* after : {"0", ":", "3:", "-1:", "0:6", "0:zz", "99999999999:"})
        CHECK_FALSE(shards.sweep(false, after).ok());
    CHECK(shards.sweep(true)->removed() == 6);
}

}  // namespace
}  // namespace quorate::broker
