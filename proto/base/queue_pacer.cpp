#include "proto/base/queue_pacer.h"

#include <algorithm>

namespace quorate {
namespace {

constexpr std::chrono::milliseconds kRatePeriod{1'000};

uint64_t excess_over(uint64_t value, uint64_t threshold) {
    return value > threshold ? value - threshold : 0;
}

}  // namespace

void QueuePacer::observe(std::chrono::milliseconds now, const Sample& sample) {
    const QueueSize size = sample.size;
    if (!shortest_) {
        shortest_ = size;
        older_ = newer_ = last_ = {now, sample.consumed};
    }
    shortest_ = {std::min(shortest_->messages, size.messages),
                 std::min(shortest_->bytes, size.bytes)};
    measure_rate(now, sample.consumed);

    if (!sample.budget_pressure) at_pressure_.reset();
    if (sample.budget_pressure && !at_pressure_) at_pressure_ = size;
    const QueueSize half{sample.limit.messages / 2, sample.limit.bytes / 2};
    const QueueSize budget = at_pressure_.value_or(half);
    const QueueSize threshold{
        std::max(shortest_->messages, std::min(half.messages, budget.messages)),
        std::max(shortest_->bytes, std::min(half.bytes, budget.bytes))};

    const uint64_t by_count = excess_over(size.messages, threshold.messages);
    const uint64_t average =
        std::max<uint64_t>(1, size.bytes / std::max<uint64_t>(1, size.messages));
    const uint64_t by_bytes = (excess_over(size.bytes, threshold.bytes) + average - 1) / average;
    excess_ = std::max(by_count, by_bytes);
    // Shares count from half the threshold on, so that those who filled the queue are known.
    const QueueSize mark = excess_ > 0 ? half : QueueSize{half.messages / 2, half.bytes / 2};
    Cause cause = size.bytes > mark.bytes ? Cause::Bytes : Cause::Budget;
    // The unit must not change each time that the queue crosses its threshold.
    const bool keeps_unit = excess_ == 0 && cause_ != Cause::Messages && shares_.size() > 0;
    if (size.messages > mark.messages && !keeps_unit) cause = Cause::Messages;
    const bool counted = excess_ > 0 || cause != Cause::Budget;
    size_ = counted ? size : QueueSize{};
    if (!counted) return;
    if ((cause == Cause::Messages) != (cause_ == Cause::Messages)) shares_ = {};
    cause_ = cause;
}

void QueuePacer::measure_rate(std::chrono::milliseconds now, uint64_t consumed) {
    // After a pause in the samples, the progress may be as old as the sample before.
    if (consumed > last_.consumed) progress_at_ = std::min(now, last_.at + kRatePeriod);
    last_ = {now, std::max(consumed, last_.consumed)};
    if (now - newer_.at < kRatePeriod || last_.consumed == newer_.consumed) return;
    older_ = newer_;
    newer_ = last_;
}

bool QueuePacer::charge(const Arrival& arrival) {
    if (size_.messages == 0) return false;
    return cause_ == Cause::Messages ? shares_.add(arrival.publisher, 1, size_.messages)
                                     : shares_.add(arrival.publisher, arrival.bytes, size_.bytes);
}

bool QueuePacer::pacing() const {
    return excess_ > 0 && progress_at_ && last_.at - *progress_at_ < kProgressTimeout;
}

uint16_t QueuePacer::hold_ms(std::chrono::milliseconds delay_max) const {
    if (!pacing()) return 0;
    const uint64_t consumed = std::max<uint64_t>(1, last_.consumed - older_.consumed);
    const auto period_ms =
        static_cast<uint64_t>(std::max<int64_t>(1, (last_.at - older_.at).count()));
    const uint64_t needed = (excess_ * period_ms + consumed - 1) / consumed;
    return static_cast<uint16_t>(std::min(needed, static_cast<uint64_t>(delay_max.count())));
}

}  // namespace quorate
