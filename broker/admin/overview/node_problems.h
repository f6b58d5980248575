// The problems that a node sees in itself.
//
// Pure. Thread: any; a RecentEvents is used by one at a time. Errors: none.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/admin/overview/outcome_watch.h"

namespace quorate::v1 {
class OverviewPart;
}

namespace quorate::broker {

struct EventCounts {
    uint64_t queue_drops = 0;   // messages, at the limit of one queue
    uint64_t budget_drops = 0;  // messages, at a budget of the node
    uint64_t unanswered = 0;    // publishes without a quorum or a timely commit
    uint64_t paced = 0;         // acknowledgements
    uint64_t evictions = 0;
    uint64_t failed_logins = 0;
    uint64_t queue_refusals = 0;   // messages, at the limit of one queue or outbox
    uint64_t budget_refusals = 0;  // messages, at a budget of the node or at a quota
    uint64_t lost = 0;             // messages that a queue refused when nobody could be told
    uint64_t commands_expired = 0;
    uint64_t commands_dropped = 0;
    uint64_t delayed_refusals = 0;
};

// Turns totals since the start into the counts of the last kWindow.
class RecentEvents {
  public:
    static constexpr std::chrono::minutes kWindow{5};

    // `now` is monotonic. Requires: calls are seconds apart, which bounds the memory.
    void record(std::chrono::nanoseconds now, const EventCounts& totals);
    [[nodiscard]] EventCounts recent(const EventCounts& totals) const;

  private:
    EventCounts before_window_;
    std::deque<std::pair<std::chrono::nanoseconds, EventCounts>> readings_;
};

struct NodeCondition {
    struct Budget {
        std::string name;
        uint64_t used = 0;
        uint64_t limit = 0;  // 0: none
        std::optional<std::chrono::seconds> full_in{};
    };
    struct Certificate {
        std::string use;
        std::chrono::seconds left{0};      // negative: it has expired
        std::string problem{};             // other than its expiry; empty: none
        std::chrono::seconds lifetime{0};  // 0: unknown
    };

    // Sessions in the shards that it leads: see broker/inspect/offline_queues.h.
    struct Offline {
        uint64_t sessions = 0;
        uint64_t messages = 0;
        std::string away_for;  // a duration
        std::string largest;   // a client ID
    };

    uint32_t node = 0;
    std::string name;
    uint64_t disk_bytes = 0;
    uint64_t disk_used_bytes = 0;
    bool disk_full = false;
    uint64_t overload_level = 0;
    uint64_t replicas_stopped = 0;
    uint64_t follower_lag = 0;  // entries
    std::vector<Budget> budgets;
    std::vector<Certificate> certificates;
    EventCounts recent;
    Offline offline;
    uint64_t stalled_groups = 0;
    uint64_t damaged_files = 0;
    std::string repair_waits_for{};                        // empty: no repair waits for a grant
    std::optional<std::chrono::milliseconds> slow_sync{};  // beside the other nodes
    std::vector<Certificate> overdue_lists{};              // of revocations
    bool hook_failing = false;
    Outcomes outcomes{};
    std::vector<std::string> full_listeners{};  // URLs
    bool out_of_descriptors = false;
};

void add_node_problems(const NodeCondition& condition, v1::OverviewPart& out);

}  // namespace quorate::broker
