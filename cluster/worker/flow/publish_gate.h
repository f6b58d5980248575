// Lets acknowledgements into a shard's log ahead of publishes, so that queues can drain (G11).
//
// A subscriber is sent one window for each committed Ack. If that Ack shares the log with thousands
// of publishes, the queue grows although the subscriber is idle. While such a subscriber waits for
// the broker, commands of publish lanes wait here in order and pass about as fast as messages are
// acknowledged. A minimum passes in every period, so no subscriber can stop a shard this way.
//
// Pure. Thread: the shard's worker. Owner: the shard's runner. Bounded by the lanes.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::cluster {

class PublishGate {
  public:
    static constexpr std::chrono::milliseconds kPeriod{50};
    static constexpr std::chrono::milliseconds kClosedFor{250};
    static constexpr uint64_t kPeriodMinimum = 1024;

    // Closes the gate for kClosedFor. Call it when a subscriber with a backlog has acknowledged
    // most of its window, which has `window` messages.
    void subscriber_waits(std::chrono::milliseconds now, uint64_t window);
    void acknowledged(uint64_t messages);

    // Returns true if no command waits and a new one would not have to.
    [[nodiscard]] bool open() const { return !closed_until_ && waiting_.empty(); }
    [[nodiscard]] bool empty() const { return waiting_.empty(); }
    // Returns true if the command may be proposed at once. Otherwise the gate keeps it for next().
    [[nodiscard]] bool admit(std::string_view command);
    // Returns the next command that may be proposed. Call it until it returns nothing, at least
    // once a period while commands wait.
    [[nodiscard]] std::optional<std::string> next(std::chrono::milliseconds now);
    // Opens the gate and returns all waiting commands.
    [[nodiscard]] std::deque<std::string> take_all();

  private:
    [[nodiscard]] bool take_token();

    std::deque<std::string> waiting_;
    std::optional<std::chrono::milliseconds> closed_until_;
    std::chrono::milliseconds period_began_{0};
    uint64_t tokens_ = 0;
    uint64_t tokens_max_ = kPeriodMinimum;
    uint64_t earned_ = 0;  // tokens that acknowledgements have earned in this period
};

}  // namespace quorate::cluster
