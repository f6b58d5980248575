// Turns the node's log into messages on mosquitto's topics below `$SYS/broker/log/` (`log.topics`).
//
// Lines wait here until one loop publishes them at its tick, so a thread that logs never publishes.
// Debug lines and lines about these topics are left out: their delivery would cause further ones.
//
// Thread: the broker's for follow(), any for the rest. Owner: NodeStatus. Errors: none. Bounded:
// kBytesMax between two calls of take(); further lines are dropped and counted.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/log.h"

namespace quorate::broker {

class LogTopics final : public LogTap {
  public:
    static constexpr std::size_t kBytesMax = std::size_t{256} << 10U;
    // This component's client events are not copied, because it calls add() with mosquitto's words.
    static constexpr LogText kOwnWords{"clients"};

    struct Line {
        std::string topic;
        std::string payload;
    };
    struct Batch {
        std::vector<Line> lines;
        uint64_t dropped = 0;
    };

    LogTopics() = default;
    ~LogTopics() override { follow(nullptr, {}); }
    LogTopics(const LogTopics&) = delete;
    LogTopics& operator=(const LogTopics&) = delete;

    // Copies the lines of `logger`, or stops if that is null. A non-empty `node` ends each line.
    void follow(Logger* logger, std::string_view node);
    [[nodiscard]] bool on() const { return on_.load(std::memory_order_relaxed); }

    // Truncates a name that a client chose, and escapes its control characters.
    [[nodiscard]] static std::string name(std::string_view text);
    // Queues a line for the topic `$SYS/broker/log/` followed by `below`.
    void add(std::string_view below, std::string_view text);
    void on_line(const LogLine& line) override;
    [[nodiscard]] Batch take();

  private:
    Logger* logger_ = nullptr;
    std::string node_;  // changes only while no logger is followed
    std::atomic<bool> on_{false};
    std::mutex mutex_;
    Batch waiting_;          // guarded by mutex_
    std::size_t bytes_ = 0;  // the size of waiting_; guarded by mutex_
};

}  // namespace quorate::broker
