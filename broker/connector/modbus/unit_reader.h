// Decides what one unit is asked, and whether a request without an answer, a miss, is the fault of
// the unit or of a register.
//
//   a miss ──► a witness is read ──► missed twice ──► the unit is down; witnesses with back-off
//                     │ answered
//                     ▼
//        the request is repeated ──► missed ──► it is halved, until its point is alone and silent
//
// A witness is a single point, if possible one that has answered. Silent points are left out of the
// cycle, and probed one at a time with back-off.
//
// Pure. Times are steady.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "broker/connector/api/backoff.h"
#include "broker/connector/modbus/device_settings.h"
#include "broker/connector/modbus/read_cycle.h"

namespace quorate::broker::connector::modbus {

class UnitReader {
  public:
    enum class Task : uint8_t { Cycle, Witness, Probe };
    struct Turn {
        Milliseconds at{0};
        Milliseconds since{0};  // `at`, had it not been postponed
        Task task = Task::Cycle;

        auto operator<=>(const Turn&) const = default;
    };

    // `device` outlives it. Requires: the unit has a point.
    UnitReader(const DeviceSettings& device, uint8_t unit, const Backoff& backoff);

    [[nodiscard]] uint8_t unit() const { return unit_; }
    [[nodiscard]] std::span<const std::size_t> points() const { return points_; }
    [[nodiscard]] bool down() const { return misses_ >= kMissesMax; }
    // Its last request was answered.
    [[nodiscard]] bool ready() const { return proven_ && !in_doubt_; }
    // Whether its cycle has been due for longer than jitter explains.
    [[nodiscard]] bool held_up(Milliseconds now) const;

    // Doubtful requests wait for `doubtful_at`.
    [[nodiscard]] Turn turn(Milliseconds doubtful_at) const;
    // A request that is never sent needs no reply.
    [[nodiscard]] Request start(Milliseconds now, Task task);
    // Requires: the request of start() was sent.
    [[nodiscard]] std::vector<Reading> on_reply(Milliseconds now, const Reply& reply);
    // It is not ready until it has answered a witness.
    void verify(Milliseconds now);
    // It is down, and a witness is due unless it was down before.
    [[nodiscard]] std::vector<Reading> on_unreachable(Milliseconds now, std::string_view cause);

  private:
    static constexpr uint64_t kMissesMax = 3;

    // Of a witness. Not while the unit has good readings, whose quality depends on it.
    [[nodiscard]] bool doubtful() const { return down() || !proven_; }
    void begin_cycle(Milliseconds now);
    [[nodiscard]] std::vector<Reading> on_answer(Milliseconds now, const Reply& reply);
    [[nodiscard]] std::vector<Reading> on_miss(Milliseconds now, const Reply& reply);
    // Halves the cycle's request, also for later cycles. False: it cannot be halved.
    [[nodiscard]] bool cut(Milliseconds now);
    // For the second miss of the cycle's request.
    [[nodiscard]] std::vector<Reading> narrow(Milliseconds now, std::string_view cause);
    [[nodiscard]] Reading silence(Milliseconds now, std::size_t point, std::string_view cause);
    [[nodiscard]] std::vector<Reading> all_bad(std::string_view cause);
    void choose_witness();

    const DeviceSettings& device_;
    uint8_t unit_;
    std::vector<std::size_t> points_;  // indexes, as ReadCycle needs them

    Task task_ = Task::Cycle;  // of start()
    std::optional<ReadCycle> cycle_;
    std::optional<ReadCycle> single_;  // a witness or a probe
    Milliseconds asked_at_{0};
    Milliseconds replied_at_{0};
    Milliseconds resume_at_{0};    // of an unfinished cycle or a witness
    Milliseconds cycle_start_{0};  // as scheduled, so that the period does not drift
    Milliseconds next_cycle_{0};

    uint64_t misses_ = 0;                // in a row
    bool in_doubt_ = false;              // a witness is next
    std::optional<std::size_t> proven_;  // the last point that was answered
    std::size_t witness_ = 0;
    std::size_t cursor_ = 0;  // in points_, for witnesses
    Backoff down_backoff_;

    std::set<std::size_t> missed_;  // points whose last request in a cycle was missed
    std::set<std::size_t> silent_;
    // Where requests were halved. They stay for a while, since a device may ignore large requests.
    std::set<std::size_t> cuts_;
    Milliseconds cuts_until_{0};
    std::size_t probed_ = 0;
    Milliseconds probe_at_{0};
    Backoff probe_backoff_;
};

}  // namespace quorate::broker::connector::modbus
