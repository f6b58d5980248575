#include "broker/connector/modbus/schedule.h"

#include <algorithm>
#include <iterator>

namespace quorate::broker::connector::modbus {
namespace {

constexpr Milliseconds kPostponedFor{50};

}  // namespace

Schedule::Schedule(const DeviceSettings& device, const RetrySettings& retry, uint64_t seed) {
    for (const uint8_t unit : device.units())
        units_.emplace_back(device, unit, Backoff(retry, seed + unit));
}

std::size_t Schedule::first() const {
    const auto found = std::ranges::min_element(
        units_, {}, [this](const UnitReader& each) { return each.turn(doubtful_at_); });
    return static_cast<std::size_t>(found - units_.begin());
}

std::size_t Schedule::index_of(uint8_t unit) const {
    const auto found = std::ranges::lower_bound(units_, unit, {}, &UnitReader::unit);
    return static_cast<std::size_t>(found - units_.begin());
}

bool Schedule::all_down() const {
    return std::ranges::all_of(units_, &UnitReader::down);
}

Request Schedule::next(Milliseconds now) {
    asked_ = first();
    UnitReader& reader = units_[asked_];
    return reader.start(now, reader.turn(doubtful_at_).task);
}

std::vector<Reading> Schedule::on_reply(Milliseconds now, const Reply& reply) {
    if (reply.kind != Reply::Kind::Postponed) return units_[asked_].on_reply(now, reply);
    doubtful_at_ = now + kPostponedFor;
    return {};
}

std::vector<Reading> Schedule::on_unreachable(Milliseconds now, std::string_view cause) {
    std::vector<Reading> readings;
    for (UnitReader& reader : units_)
        std::ranges::move(reader.on_unreachable(now, cause), std::back_inserter(readings));
    return readings;
}

}  // namespace quorate::broker::connector::modbus
