// Chooses the part of a spread group that gets a message. Each worker has one for its Owner.
//
// Parts take turns, weighted by their number of members. Their answers say how well they keep up. A
// part that does worse than others is passed over, and tried again now and then. Any choice is
// safe, since a part may refuse and the home takes what no part does.
//
// Pure. Thread: the worker's. Owner: WorkerNodes. Errors: none. Bounded: the parts of the groups
// that were used in the last minute. Spec: R-13.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/routes/directory_table.h"
#include "cluster/topics/group_parts.h"
#include "proto/base/environment.h"

namespace quorate::cluster {

class PartChooser {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::milliseconds kTryAgainAfter{250};
    // A part that owes answers and gives none for this long may have no quorum.
    static constexpr std::chrono::milliseconds kSilentAfter{1'000};

    struct Choice {
        ShardId shard;
        PartLoad tolerated = PartLoad::Ready;  // the part is to refuse if its load is worse
    };

    explicit PartChooser(uint64_t seed) : random_(seed) {}

    // Returns nothing if the message is to go to the home. `hash` is set if messages with the same
    // hash must reach the same part. Requires: the route has parts.
    [[nodiscard]] std::optional<Choice> choose(const GroupRoute& route,
                                               std::optional<uint64_t> hash, Time now);
    // Records that a message was sent to the part, which then owes an answer.
    void sent(std::string_view group, ShardId shard, Time now);
    void answered(std::string_view group, ShardId shard, PartLoad load, Time now);
    void forget_unused(Time now);

  private:
    struct Part {
        ShardId shard;
        uint32_t members = 0;
        PartLoad load = PartLoad::Ready;
        uint32_t unanswered = 0;
        Time tried_at{};  // the time of the last send or answer
        Time waiting_since{};

        [[nodiscard]] bool silent(Time now) const {
            return unanswered > 0 && now - waiting_since >= kSilentAfter;
        }
        [[nodiscard]] bool due(Time now) const { return now - tried_at >= kTryAgainAfter; }
    };
    struct Group {
        GroupParts listed;
        std::vector<Part> parts;  // in the order of `listed`
        std::size_t turn = 0;
        uint32_t taken = 0;  // messages that the part at `turn` has had in this turn
        Time used_at{};
    };

    [[nodiscard]] Group& group_of(const GroupRoute& route);
    [[nodiscard]] Part* find(std::string_view group, ShardId shard);
    [[nodiscard]] static PartLoad best_load(const Group& group, Time now);
    [[nodiscard]] const Part& less_busy(const Group& group, const Part& part, Time now);

    Random random_;
    std::map<std::string, Group, std::less<>> groups_;
};

}  // namespace quorate::cluster
