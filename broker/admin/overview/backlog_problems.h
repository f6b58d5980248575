// The problems of the backlogs that an operator has declared: those of declared queues and of
// connectors, and the dead letters of both.
//
// Pure. Thread: any. Errors: none. Bounded: kBacklogProblemsMax problems, the worst first.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

namespace quorate::v1 {
class OverviewPart;
}

namespace quorate::broker {

inline constexpr std::size_t kBacklogProblemsMax = 20;

struct Backlog {
    enum class Kind : uint8_t { Queue, QueueDeadLetters, Connector, ConnectorDeadLetters };

    Kind kind = Kind::Queue;
    std::string name;
    std::string tenant{};     // of a declared queue; empty: none
    uint32_t partition = 0;   // of a connector
    uint32_t partitions = 1;  // likewise
    uint64_t messages = 0;
    uint64_t bytes = 0;
    uint64_t messages_max = 0;
    uint64_t bytes_max = 0;
    bool drops = false;   // at its limit, instead of refusing
    bool capped = false;  // A budget or a quota keeps it from growing.
    bool keeps_old_policy = false;
    std::optional<std::chrono::seconds> full_in{};  // see FillForecast

    [[nodiscard]] bool of_connector() const {
        return kind == Kind::Connector || kind == Kind::ConnectorDeadLetters;
    }
    // Returns the used share of the limit that is closer.
    [[nodiscard]] double share() const;
    // Returns whether it would refuse one more message of its average size.
    [[nodiscard]] bool refuses() const;
};

void add_backlog_problems(std::span<const Backlog> backlogs, v1::OverviewPart& out);

}  // namespace quorate::broker
