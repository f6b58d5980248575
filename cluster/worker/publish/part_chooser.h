// Chooses the part of a spread group that gets a message. Each worker has one for its Owner.
//
// The messages of many topics follow a plan that prefers this node's parts (part_plan.h). For other
// messages the parts take turns, weighted by their number of members. Their answers say how well
// they keep up. A part that does worse than others is passed over, and tried again now and then.
// Any choice is safe, since a part may refuse and the home takes what no part does.
//
// Pure. Thread: the worker's. Owner: WorkerNodes. Errors: none. Bounded: the parts of the groups
// that were used in the last minute. Spec: R-13.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/routes/directory_table.h"
#include "cluster/topics/group_parts.h"
#include "cluster/worker/publish/part_plan.h"
#include "proto/base/environment.h"

namespace quorate::cluster {

class PartChooser {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::milliseconds kTryAgainAfter{250};
    // A part that owes answers and gives none for this long may have no quorum.
    static constexpr std::chrono::milliseconds kSilentAfter{1'000};
    // A group is saturated while a worker awaits this many answers of its parts on average. Its
    // plan then evens out the nodes instead of the members.
    static constexpr uint64_t kSaturatedFrom = 64;
    static constexpr uint32_t kSaturationSamples = 1'024;

    struct Choice {
        ShardId shard;
        PartLoad tolerated = PartLoad::Ready;  // the part is to refuse if its load is worse
    };

    explicit PartChooser(uint64_t seed) : random_(seed) {}

    // Returns nothing if the message is to go to the home. `hash` is set if messages with the same
    // hash must reach the same part. `topic` is the hash of its hashed_levels().
    // Requires: the route has parts.
    [[nodiscard]] std::optional<Choice> choose(const GroupRoute& route,
                                               std::optional<uint64_t> hash, Time now,
                                               uint64_t topic = 0);
    // Until the first call, all parts take turns.
    void set_places(ShardPlaces places);
    [[nodiscard]] bool in_use() const { return !groups_.empty(); }
    // Records that a message was sent to the part, which then owes an answer.
    void sent(std::string_view group, ShardId shard, Time now);
    // `rate` is the part's messages a second from all owners, or 0 if it has not said that.
    void answered(std::string_view group, ShardId shard, PartLoad load, Time now,
                  uint32_t rate = 0);
    void forget_unused(Time now);

  private:
    struct Part {
        ShardId shard;
        uint32_t members = 0;
        PartLoad load = PartLoad::Ready;
        uint32_t unanswered = 0;
        Time tried_at{};  // the time of the last send or answer
        Time waiting_since{};
        // One message at a time is timed. Its answer is the last of `until_timed` further ones.
        uint32_t until_timed = 0;
        Time timed_since{};
        Time last_delay{};
        uint32_t rate = 0;
        double planned = 0;  // its share of this node's messages, in shares of one member

        [[nodiscard]] bool silent(Time now) const {
            return unanswered > 0 && now - waiting_since >= kSilentAfter;
        }
        [[nodiscard]] Time delay(Time now) const {
            return until_timed > 0 ? std::max(last_delay, now - timed_since) : last_delay;
        }
        [[nodiscard]] bool due(Time now) const { return now - tried_at >= kTryAgainAfter; }
    };
    struct Group {
        GroupParts listed;
        std::vector<Part> parts;  // in the order of `listed`
        std::size_t turn = 0;
        uint32_t taken = 0;  // messages that the part at `turn` has had in this turn
        Time used_at{};
        TopicCensus topics{};
        PlanCheck check{};
        Time checked_at{};
        std::vector<double> plan{};  // the running sum of Part::planned; empty if it is outdated
        uint64_t planned_messages = 0;
        EvenLoad even = EvenLoad::Members;
        uint64_t unanswered = 0;
        uint64_t unanswered_sum = 0;  // over the samples
        uint32_t samples = 0;
    };

    [[nodiscard]] Group& group_of(const GroupRoute& route);
    // Either is null if it is unknown.
    [[nodiscard]] std::pair<Group*, Part*> find(std::string_view group, ShardId shard);
    [[nodiscard]] static PartLoad best_load(const Group& group, Time now);
    template <typename Weight>
    [[nodiscard]] const Part& less_busy(const Group& group, const Part& part, Weight Part::*weight,
                                        Time now);
    static void watch_saturation(Group& group);
    static void check_plan(Group& group, Time now);
    void make_plan(Group& group) const;
    // Returns null if the message is to take its turn instead.
    [[nodiscard]] const Part* follow_plan(Group& group, uint64_t topic, Time now);

    Random random_;
    ShardPlaces places_;
    std::map<std::string, Group, std::less<>> groups_;
};

}  // namespace quorate::cluster
