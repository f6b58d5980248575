// Decides which unit of a connector is read next: the one that has been due for longest.
//
// Pure. Times are steady.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/connector/modbus/unit_reader.h"

namespace quorate::broker::connector::modbus {

class Schedule {
  public:
    // `device` outlives it.
    Schedule(const DeviceSettings& device, const RetrySettings& retry, uint64_t seed);

    [[nodiscard]] Milliseconds due() const { return units_[first()].turn(doubtful_at_).at; }
    // Requires: it has a point.
    [[nodiscard]] const UnitReader& unit(uint8_t unit) const { return units_[index_of(unit)]; }
    [[nodiscard]] const UnitReader& next_unit() const { return units_[first()]; }
    [[nodiscard]] bool all_down() const;

    // A request that is never sent needs no reply.
    [[nodiscard]] Request next(Milliseconds now);
    // Requires: not NotSent.
    [[nodiscard]] std::vector<Reading> on_reply(Milliseconds now, const Reply& reply);
    // These two as in UnitReader.
    void verify(Milliseconds now, uint8_t unit) { units_[index_of(unit)].verify(now); }
    [[nodiscard]] std::vector<Reading> on_unreachable(Milliseconds now, std::string_view cause);

  private:
    [[nodiscard]] std::size_t first() const;
    [[nodiscard]] std::size_t index_of(uint8_t unit) const;

    std::vector<UnitReader> units_;  // sorted
    std::size_t asked_ = 0;
    Milliseconds doubtful_at_{0};
};

}  // namespace quorate::broker::connector::modbus
