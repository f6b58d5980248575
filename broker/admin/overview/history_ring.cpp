#include "broker/admin/overview/history_ring.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/inspect.pb.h>

namespace quorate::broker {
namespace {

std::chrono::milliseconds interval_for_history(std::chrono::milliseconds history) {
    // Each divides the next, so the samples of a node with a shorter history can be folded.
    for (const int seconds : {5, 10, 30, 60, 120, 600, 1800}) {
        const std::chrono::seconds interval(seconds);
        if (history <= interval * HistoryScale::kSamplesMax) return interval;
    }
    return std::chrono::hours(1);
}

}  // namespace

HistoryScale::HistoryScale(std::chrono::milliseconds history)
    : interval(interval_for_history(history)), window(std::min(history, interval * kSamplesMax)) {}

void HistoryRing::start(std::chrono::milliseconds wall, std::chrono::nanoseconds now) {
    boundary_ = scale_.floor(wall);
    read_at_ = now;
    last_.reset();
}

bool HistoryRing::due(std::chrono::milliseconds wall) const {
    // A small step back is waited out.
    const std::chrono::milliseconds boundary = scale_.floor(wall);
    return scale_.window.count() > 0 &&
           (boundary > boundary_ || boundary < boundary_ - scale_.interval);
}

void HistoryRing::record(std::chrono::milliseconds wall, std::chrono::nanoseconds now,
                         TrafficReading reading) {
    boundary_ = scale_.floor(wall);
    // After a step back, samples lie in the future.
    std::erase_if(samples_, [this](const TrafficSample& each) {
        return each.at >= boundary_ || each.at <= boundary_ - scale_.window;
    });
    // Before its start the node had no traffic. A step ahead may end an interval just begun.
    const std::chrono::nanoseconds least = last_ ? std::chrono::seconds(1) : scale_.interval;
    const std::chrono::duration<double> elapsed = std::max(now - read_at_, least);
    const TrafficReading before = std::move(last_).value_or(TrafficReading());
    const auto rate = [&](uint64_t TrafficReading::*total) {
        return static_cast<double>(reading.*total - before.*total) / elapsed.count();
    };
    TrafficSample& sample = samples_.emplace_back();
    sample.at = boundary_;
    sample.received = rate(&TrafficReading::received);
    sample.delivered = rate(&TrafficReading::delivered);
    sample.dropped = rate(&TrafficReading::dropped);
    sample.bytes_received = rate(&TrafficReading::bytes_received);
    sample.bytes_sent = rate(&TrafficReading::bytes_sent);
    for (std::size_t bucket = 0; bucket < sample.acks.size(); ++bucket)
        sample.acks[bucket] = reading.acks[bucket] - before.acks[bucket];
    sample.connections = reading.connections;
    sample.queued = reading.queued;
    sample.members = reading.members;
    read_at_ = now;
    last_ = std::move(reading);
}

void HistoryRing::read(uint64_t after_ms, v1::HistoryPart& out) const {
    for (const TrafficSample& sample : samples_) {
        const auto at_ms = static_cast<uint64_t>(sample.at.count());
        if (at_ms <= after_ms) continue;
        v1::HistoryPart::Sample& added = *out.add_samples();
        added.mutable_ack_buckets()->Add(sample.acks.begin(), sample.acks.end());
        v1::HistorySample& sums = *added.mutable_sums();
        sums.set_at_ms(at_ms);
        sums.set_received(sample.received);
        sums.set_delivered(sample.delivered);
        sums.set_dropped(sample.dropped);
        sums.set_bytes_received(sample.bytes_received);
        sums.set_bytes_sent(sample.bytes_sent);
        sums.set_connections(sample.connections);
        sums.set_queued(sample.queued);
        sums.mutable_missing()->Add(sample.members.begin(), sample.members.end());
    }
}

}  // namespace quorate::broker
