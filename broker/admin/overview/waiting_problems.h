// The problems of messages that wait in the shards that a node leads: the jobs of declared queues,
// commands and delayed messages. backlog_problems.h judges the room that queues have left.
//
// Pure; time is an argument. Thread: one at a time. Errors: none. Bounded: kWaitingProblemsMax
// problems of queues, the worst kinds first.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/overview/last_rise.h"
#include "broker/admin/overview/problems.h"

namespace quorate::v1 {
class OverviewPart;
}

namespace quorate::broker {

inline constexpr std::size_t kWaitingProblemsMax = 20;
// What ends sooner is a restart of workers, an election or a burst.
inline constexpr std::chrono::seconds kWaitingGrace{20};

// One node's share of a declared queue. Counts add up over the nodes.
struct JobFigures {
    std::string name;
    std::string tenant{};  // empty: none
    uint64_t waiting = 0;
    uint64_t open = 0;
    uint64_t retrying = 0;
    uint64_t dead = 0;
    uint64_t expired = 0;               // since the start of the process
    std::chrono::seconds oldest{0};     // of the waiting and retrying jobs
    std::chrono::seconds max_age{0};    // 0: none
    std::optional<uint64_t> workers{};  // connected ones; only the queue's home knows them
    uint64_t stray_workers = 0;         // They have the queue's name, but another filter.
    std::string stray_filter{};
};

struct WaitingFigures {
    std::map<std::string, JobFigures, std::less<>> queues;  // by share name
    std::chrono::seconds oldest_in_groups{0};               // of all groups but dead letters
    uint64_t commands_open = 0;
    uint64_t commands_ended = 0;  // since the start of the process
    double delayed_fill = 0;      // see QueueBudgets::delayed_fill()
    uint64_t delayed_denied = 0;
    std::chrono::seconds delayed_overdue{0};  // of the one that was due first
    std::chrono::seconds delayed_stuck{0};    // how long one has been both due and first
};

struct WaitingFinding {
    ProblemKind kind;
    std::string text;
    std::string subject{};
};

class WaitingJudge {
  public:
    // Requires: `now` is monotonic, and calls are a few seconds apart.
    [[nodiscard]] std::vector<WaitingFinding> judge(std::chrono::seconds now,
                                                    const WaitingFigures& figures);

  private:
    using Since = std::optional<std::chrono::seconds>;
    struct QueuePast {
        Since has_jobs;
        Since unattended;
        Since has_strays;
        LastRise expired;
    };

    [[nodiscard]] bool lasts(Since& since, bool holds) const;
    void judge_queue(const JobFigures& queue, QueuePast& past,
                     std::vector<WaitingFinding>& out) const;
    void judge_commands(const WaitingFigures& figures, std::vector<WaitingFinding>& out);

    std::chrono::seconds now_{0};
    std::map<std::string, QueuePast> queues_;
    Since commands_pile_;
    uint64_t commands_ended_before_pile_ = 0;
};

// The findings name no node, so that the overview can merge those of several nodes.
void add_waiting_problems(const std::vector<WaitingFinding>& findings, v1::OverviewPart& out);

}  // namespace quorate::broker
