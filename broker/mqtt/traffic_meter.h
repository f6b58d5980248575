// Counts the messages and bytes of one direction of a connection, and knows their recent rate.
//
// Time is cut into periods. The meter keeps the counts of the last two and shifts them when it is
// next used, so an idle connection needs no timer and a message reads no clock.
//
// Pure. Thread: the owner's. Bounded: a period holds 67 million messages and 274 GB; the
// totals wrap at 17 trillion messages and 4.5 PB.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

#include "broker/mqtt/limits.h"

namespace quorate::broker {

// Per second.
struct TrafficRate {
    double messages = 0;
    double bytes = 0;
};

// Packed into 28 bytes: with 32, a client would need the allocator's next size, 128 bytes more.
class [[gnu::packed, gnu::aligned(4)]] TrafficMeter {
  public:
    static constexpr LoopTime kPeriod{5'000};

    [[nodiscard]] static uint32_t period_of(LoopTime now) {
        return static_cast<uint32_t>(now / kPeriod);
    }
    // The time that rates cover: this period so far, and the one before.
    [[nodiscard]] static LoopTime span_at(LoopTime now) { return kPeriod + now % kPeriod; }

    void add(uint32_t period, uint64_t messages, uint64_t bytes) {
        if (period != period_) [[unlikely]]
            shift(period);
        current_ += (bytes << kMessageBits) + messages;
    }

    [[nodiscard]] uint64_t messages() const { return earlier_messages_ + current_messages(); }
    [[nodiscard]] uint64_t bytes() const { return earlier_bytes_ + current_bytes(); }
    // The average over span_at(now), or since `opened` if that is shorter, but over a second at
    // least.
    [[nodiscard]] TrafficRate rate(LoopTime now, LoopTime opened) const {
        TrafficMeter meter = *this;
        if (period_of(now) > period_) meter.shift(period_of(now));
        const LoopTime span = std::clamp(now - opened, LoopTime(1'000), span_at(now));
        const double seconds = static_cast<double>(span.count()) / 1000;
        return {
            (widen(meter.previous_messages_) + static_cast<double>(meter.current_messages())) /
                seconds,
            (widen(meter.previous_bytes_) + static_cast<double>(meter.current_bytes())) / seconds};
    }

  private:
    static constexpr unsigned kMessageBits = 26;
    static constexpr unsigned kTotalMessageBits = 44;
    static constexpr unsigned kTotalByteBits = 52;
    static constexpr unsigned kDroppedBits = 15;

    // A float without its sign and the low bits of its mantissa: exact up to 512, then to 0.2 %.
    [[nodiscard]] static uint16_t narrow(uint64_t count) {
        const auto bits = std::bit_cast<uint32_t>(static_cast<float>(count));
        return static_cast<uint16_t>((bits + (1U << (kDroppedBits - 1))) >> kDroppedBits);
    }
    [[nodiscard]] static double widen(uint16_t count) {
        return static_cast<double>(std::bit_cast<float>(uint32_t{count} << kDroppedBits));
    }

    [[nodiscard]] uint64_t current_messages() const {
        return current_ & ((uint64_t{1} << kMessageBits) - 1);
    }
    [[nodiscard]] uint64_t current_bytes() const { return current_ >> kMessageBits; }

    [[gnu::noinline]] void shift(uint32_t period) {
        const bool adjacent = period == period_ + 1;
        previous_messages_ = narrow(adjacent ? current_messages() : 0);
        previous_bytes_ = narrow(adjacent ? current_bytes() : 0);
        earlier_messages_ = messages() & ((uint64_t{1} << kTotalMessageBits) - 1);
        earlier_bytes_ = bytes() & ((uint64_t{1} << kTotalByteBits) - 1);
        current_ = 0;
        period_ = period;
    }

    uint64_t current_ = 0;  // bytes and messages in one word, so that counting is one addition
    uint32_t period_ = 0;
    uint16_t previous_messages_ = 0;  // see narrow()
    uint16_t previous_bytes_ = 0;
    uint64_t earlier_messages_ : kTotalMessageBits = 0;  // of all periods before the current one
    uint64_t earlier_bytes_ : kTotalByteBits = 0;
};

static_assert(2 * sizeof(TrafficMeter) <= 64, "the memory that a connection spends on its traffic");

}  // namespace quorate::broker
