// The home's side of a spread group: when the group is busy enough to spread, and which parts are
// to return some of their backlog for other members.
//
// Returned messages bypass the home's limits, so it asks only for what it can pass on soon.
//
// Pure. Thread: the shard's worker. Owner: the SharedLeader, one of each for a group. Errors: none.
// Spec: R-13.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "cluster/topics/group_parts.h"

namespace quorate::cluster {

class SpreadTrigger {
  public:
    // Counts a message. True when the last two periods each had `rate` messages a second.
    [[nodiscard]] bool count(uint32_t rate, uint64_t period_ms, uint64_t now_ms);

  private:
    uint64_t since_ms_ = 0;
    uint64_t messages_ = 0;
    uint32_t busy_periods_ = 0;
};

class PartBalancer {
  public:
    static constexpr uint32_t kRequestMax = 256;
    static constexpr uint64_t kReportValidMs = 3'000;

    struct Home {
        bool has_backlog = false;
        bool any_takes = false;
        uint64_t idle_room = 0;  // of members whose parts keep up; 0 if messages stay together
        uint64_t consumed = 0;
    };
    struct Request {
        ShardId part;
        uint32_t messages = 0;
    };

    void hear(ShardId part, PartLoad load, uint32_t backlog, uint64_t now_ms);
    // Ready unless the part has said otherwise lately.
    [[nodiscard]] PartLoad load(ShardId part, uint64_t now_ms) const;
    // Whether there is a report, also an old one that requests() has yet to forget.
    [[nodiscard]] bool active() const { return !reports_.empty(); }
    // A part is asked once for each report.
    [[nodiscard]] std::vector<Request> requests(Home home, uint64_t now_ms);

  private:
    struct Report {
        PartLoad load = PartLoad::Ready;
        uint32_t backlog = 0;
        uint64_t at_ms = 0;
    };

    std::map<ShardId, Report> reports_;
    ShardId last_asked_;
    uint64_t consumed_then_ = 0;
};

}  // namespace quorate::cluster
