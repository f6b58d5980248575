// Keeps the status of one partition on this node, and logs its changes.
//
// Thread: any.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>

#include "broker/connector/runtime/status.h"
#include "proto/base/log.h"

namespace quorate::broker::connector {

class StatusReporter final : public Reporter {
  public:
    StatusReporter(std::string name, uint32_t partition, const Log& log);

    void count(Counter counter, uint64_t amount) override;
    void connected() override;
    void failed(std::string_view cause) override;
    void warn(std::string_view cause) override;
    void set_points(const PointCounts& points) override;
    void cursor_moved(std::string_view cursor, uint64_t first, uint64_t last) override;
    void cursor_noted(std::string_view cursor, uint64_t before, uint64_t last) override;
    void cursor_found(std::string_view cursor, uint64_t number) override;

    void set_state(RunState state);
    // The broker, not the far side, has ended an attachment or refused one.
    void session_ended(std::string_view cause);
    // Until it is cleared with an empty text, this is the last error whatever the driver reports,
    // and a partition that runs is retrying.
    void set_obstacle(std::string_view cause);
    void skipped(uint64_t messages, uint64_t through);
    [[nodiscard]] RunStatus status() const;

  private:
    // The far side has confirmed the numbers above `before`, through `last`.
    struct Stored {
        uint64_t before = 0;
        uint64_t last = 0;
    };

    // Whether the log should hear of it: a cause is repeated once a minute.
    [[nodiscard]] bool note_error(std::string_view cause);

    const Log log_;
    mutable std::mutex mutex_;
    RunStatus status_;
    std::string obstacle_;
    int64_t logged_ms_ = 0;
    std::map<std::string, Stored, std::less<>> cursors_;
};

}  // namespace quorate::broker::connector
