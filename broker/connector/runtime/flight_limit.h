// Keeps what a `drop_oldest` queue has in flight to about an eighth of its limits.
//
// The shard drops nothing that may have been sent, which is everything up to the Receive Maximum
// . That is a number of messages, and is fixed for an attachment. So when the sizes of the
// messages show that it is wrong by a factor of two, the connector attaches again with another.
//
// Pure. Thread: any; a value.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "cluster/sessions/queue_limits.h"

namespace quorate::broker::connector {

class FlightLimit {
  public:
    // Describes what one attachment has in flight.
    struct Held {
        uint64_t messages = 0;
        uint64_t bytes = 0;
        bool out_of_memory = false;  // it gets no more, whatever this limit says
        uint16_t window = 0;
        std::chrono::milliseconds age{0};
    };

    // No limit.
    FlightLimit() = default;
    // `planned`: the window that the driver asks for.
    FlightLimit(const cluster::QueueLimits& queue, uint16_t planned)
        : bytes_(queue.bytes_max / kShare),
          // A driver needs two messages to tell whose fault a refusal is.
          least_(std::min<uint16_t>(planned, queue.messages_max > 2 ? 2 : 1)),
          most_(static_cast<uint16_t>(
              std::clamp<uint64_t>(queue.messages_max / kShare, least_, planned))) {}

    [[nodiscard]] uint16_t window_max() const { return most_; }
    [[nodiscard]] uint64_t bytes_max() const { return bytes_; }

    // The bytes that may still be sent to it.
    [[nodiscard]] uint64_t room(const Held& held) const {
        if (held.bytes < bytes_) return bytes_ - held.bytes;
        return held.messages < least_ ? 1 : 0;
    }

    [[nodiscard]] std::optional<uint16_t> better_window(const Held& held) const {
        if (bytes_ == UINT64_MAX || held.messages == 0) return std::nullopt;
        const uint64_t size = std::max<uint64_t>(1, held.bytes / held.messages);
        const uint64_t fit = std::clamp<uint64_t>(bytes_ / size, least_, most_);
        const bool too_wide = (room(held) == 0 || held.out_of_memory) && 2 * fit <= held.window;
        const bool too_narrow = held.messages >= held.window && fit >= 2 * uint64_t{held.window} &&
                                held.age >= kWidenAfter;
        if (!too_wide && !too_narrow) return std::nullopt;
        return static_cast<uint16_t>(fit);
    }

  private:
    static constexpr uint64_t kShare = 8;
    // Each attachment may repeat what was in flight, so mixed sizes must not cause many.
    static constexpr std::chrono::milliseconds kWidenAfter{60'000};

    uint64_t bytes_ = UINT64_MAX;
    uint16_t least_ = 1;
    uint16_t most_ = UINT16_MAX;
};

}  // namespace quorate::broker::connector
