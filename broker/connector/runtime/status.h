// What one node knows of connectors, for the admin API and the metrics. Values.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/connector/api/reporter.h"
#include "cluster/history/history_query.h"

namespace quorate::broker::connector {

enum class RunState : uint8_t {
    Elsewhere,   // this node has run it, and keeps its counters
    Starting,    // its session is being opened
    Connecting,  // to the far side, for the first time
    Running,
    Retrying,
    Paused,
    Held,  // as paused, by this node
    Quarantined,
};
inline constexpr std::size_t kRunStates = 8;
[[nodiscard]] const char* to_string(RunState state);

// Of the node that runs the partition.
struct RunStatus {
    std::string name;
    uint32_t partition = 0;
    uint64_t revision = 0;  // of the definition that it runs
    RunState state = RunState::Starting;
    bool subscribed = false;                     // every node routes that definition's topics to it
    std::string last_error;                      // printable ASCII; empty: none so far
    int64_t last_error_ms = 0;                   // since the Unix epoch
    std::array<uint64_t, kCounters> counters{};  // by Counter, since this node started
    PointCounts points{};
};

// Of the node that leads the shard of the partition's session.
struct QueueStatus {
    std::string name;
    uint32_t partition = 0;
    uint64_t messages = 0;
    uint64_t bytes = 0;
    uint64_t messages_max = 0;
    uint64_t bytes_max = 0;
    uint64_t dropped = 0;   // by the queue's limits, since it was created
    uint64_t oldest_s = 0;  // age of the oldest message
    bool attached = false;
    uint64_t dead_letters = 0;
    uint64_t dead_letter_bytes = 0;
    uint64_t dead_letters_dropped = 0;  // by limits and budgets, since the queue was created
    uint64_t window = 0;                // this and the next as in QueueSample
    uint64_t acknowledged = 0;
    uint64_t saturated_s = 0;  // see SaturationWatch
    // Set for a history, which has no queue: the counts and ages above are 0.
    std::optional<cluster::HistoryStatus> history{};
    uint64_t history_oldest_s = 0;
};

struct LocalStatus {
    std::vector<RunStatus> runs;
    std::vector<QueueStatus> queues;
    std::map<std::string, uint32_t> partitions{};  // of every stored connector; for the metrics
    uint64_t memory_bytes = 0;                     // these two as well
    uint64_t memory_bytes_max = 0;
};

// Prometheus text; empty without connectors.
[[nodiscard]] std::string metrics_text(const LocalStatus& status);

}  // namespace quorate::broker::connector
