// The home's side of a spread group. SpreadTrigger decides when the group is busy enough to spread,
// and PartBalancer decides which parts are to return some of their backlog for other members.
//
// Returned messages bypass the home's limits, so the home asks only for what it can pass on soon.
//
// Pure. Thread: the shard's worker. Owner: the group's SpreadLeader. Errors: none. Spec: R-13.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "cluster/topics/group_parts.h"

namespace quorate::cluster {

class SpreadTrigger {
  public:
    // Counts a message. Returns true if the last two periods each reached `rate` messages a second.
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
        uint64_t idle_room = 0;  // room of members whose parts keep up; 0 in an ordered group
        uint64_t consumed = 0;
    };
    struct Request {
        ShardId part;
        uint32_t messages = 0;
    };

    void hear(ShardId part, PartLoad load, uint32_t backlog, uint64_t now_ms);
    // Returns the part's reported load, or Ready if it has sent no report for kReportValidMs.
    [[nodiscard]] PartLoad load(ShardId part, uint64_t now_ms) const;
    // Returns whether there is any report, even an old one that requests() has yet to forget.
    [[nodiscard]] bool active() const { return !reports_.empty(); }
    // Returns what to ask of which parts. A part is asked at most once for each of its reports.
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
