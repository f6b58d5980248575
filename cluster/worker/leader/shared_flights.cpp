#include "cluster/worker/leader/shared_flights.h"

#include <algorithm>

#include "proto/base/assert.h"

namespace quorate::cluster {
namespace {

// A ticket has 48 bits, so that a loop can keep it in one number with the shard it belongs to.
constexpr uint32_t kIndexBits = 24;
constexpr uint64_t kFlightsMax = (uint64_t{1} << kIndexBits) - 1;
constexpr uint32_t kGenerationMask = (1U << 24) - 1;

}  // namespace

uint64_t SharedFlights::ticket_of(uint32_t index) const {
    return (uint64_t{flights_[index].generation & kGenerationMask} << kIndexBits) | (index + 1);
}

uint64_t SharedFlights::take_off(SharedFlight flight) {
    if (free_.empty()) {
        free_.push_back(static_cast<uint32_t>(flights_.size()));
        flights_.emplace_back();
    }
    const uint32_t index = free_.back();
    free_.pop_back();
    ASSERT(index < kFlightsMax, "members' windows bound what is in flight");
    flight.generation = flights_[index].generation;
    if (numbered_) {
        flight.number = ++last_number_;
        open_.emplace(flight.number, index);
    }
    bytes_ += flight.message.size();
    flights_[index] = std::move(flight);
    return ticket_of(index);
}

SharedFlight* SharedFlights::find(uint64_t ticket) {
    const uint64_t index = (ticket & kFlightsMax) - 1;
    if (index >= flights_.size()) return nullptr;
    SharedFlight& flight = flights_[index];
    if (flight.group == nullptr || (flight.generation & kGenerationMask) != ticket >> kIndexBits) {
        return nullptr;
    }
    return &flight;
}

SharedFlight SharedFlights::land(uint64_t ticket) {
    SharedFlight* found = find(ticket);
    ASSERT(found != nullptr, "only a flight that is there can land");
    SharedFlight landed = std::move(*found);
    found->group = nullptr;  // take_off overwrites the rest
    found->generation = landed.generation + 1;
    free_.push_back(static_cast<uint32_t>(found - flights_.data()));
    if (numbered_) open_.erase(landed.number);
    bytes_ -= landed.message.size();
    return landed;
}

void SharedFlights::clear() {
    for (SharedFlight& flight : flights_) {
        if (flight.group == nullptr) continue;
        const uint32_t generation = flight.generation + 1;
        flight = {};
        flight.generation = generation;
        free_.push_back(static_cast<uint32_t>(&flight - flights_.data()));
    }
    open_.clear();
    last_number_ = 0;
    bytes_ = 0;
}

bool SharedFlights::any(const LedSharedGroup& group) const {
    return std::ranges::any_of(flights_,
                               [&](const SharedFlight& flight) { return flight.group == &group; });
}

std::size_t SharedFlights::count(const LedSharedGroup& group, const Destination& member) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(flights_, [&](const SharedFlight& flight) {
            return flight.group == &group && flight.member == member;
        }));
}

std::vector<uint64_t> SharedFlights::tickets() const {
    std::vector<uint64_t> out;
    out.reserve(open_.size());
    for (const auto& [number, index] : open_)
        out.push_back(ticket_of(index));
    return out;
}

}  // namespace quorate::cluster
