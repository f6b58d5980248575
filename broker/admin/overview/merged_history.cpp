#include "broker/admin/overview/merged_history.h"

#include <algorithm>
#include <numeric>
#include <set>

#include <quorate/v1/inspect.pb.h>

namespace quorate::broker {

double ack_percentile_ms(const AckBuckets& buckets, double fraction) {
    constexpr double kNanosecondsPerMs = 1e6;
    const uint64_t total = std::accumulate(buckets.begin(), buckets.end(), uint64_t{0});
    if (total == 0) return 0;
    double rank = fraction * static_cast<double>(total);
    double lower = 0;
    for (std::size_t bucket = 0; bucket < kSecondsBounds.size(); ++bucket) {
        const auto upper = static_cast<double>(kSecondsBounds[bucket]);
        const auto count = static_cast<double>(buckets[bucket]);
        if (buckets[bucket] > 0 && rank <= count)
            return (lower + (upper - lower) * rank / count) / kNanosecondsPerMs;
        rank -= count;
        lower = upper;
    }
    return lower / kNanosecondsPerMs;
}

void MergedHistory::advance(std::chrono::milliseconds wall) {
    wall_ = wall;
    const std::chrono::milliseconds oldest = scale_.floor(wall) - scale_.window;
    for (auto& [id, node] : nodes_) {
        node.slots.erase(node.slots.begin(), node.slots.upper_bound(oldest));
        if (node.fetched_until <= wall) continue;
        // The clock has stepped back.
        node.fetched_until = scale_.floor(wall);
        node.slots.erase(node.slots.upper_bound(node.fetched_until), node.slots.end());
    }
    std::erase_if(nodes_, [](const auto& each) { return each.second.slots.empty(); });
}

std::chrono::milliseconds MergedHistory::fetched_until(NodeId node) const {
    const auto found = nodes_.find(node);
    return found == nodes_.end() ? std::chrono::milliseconds(0) : found->second.fetched_until;
}

bool MergedHistory::lacks_newest(NodeId node) const {
    return scale_.window.count() > 0 && fetched_until(node) < scale_.floor(wall_);
}

void MergedHistory::add(NodeId node, const v1::HistoryPart& part) {
    NodeSamples& kept = nodes_[node];
    for (const v1::HistoryPart::Sample& each : part.samples()) {
        const v1::HistorySample& sums = each.sums();
        // A sample from a clock that is ahead is fetched again when its time has come.
        if (sums.at_ms() > static_cast<uint64_t>(wall_.count())) continue;
        const std::chrono::milliseconds at(static_cast<int64_t>(sums.at_ms()));
        if (at <= kept.fetched_until) continue;
        kept.fetched_until = at;
        Slot& slot = kept.slots[scale_.floor(at + scale_.interval - std::chrono::milliseconds(1))];
        ++slot.folded;
        TrafficSample& sample = slot.sample;
        sample.received += sums.received();
        sample.delivered += sums.delivered();
        sample.dropped += sums.dropped();
        sample.bytes_received += sums.bytes_received();
        sample.bytes_sent += sums.bytes_sent();
        sample.connections = sums.connections();
        sample.queued = sums.queued();
        sample.members.assign(sums.missing().begin(), sums.missing().end());
        std::size_t bucket = 0;
        for (const uint64_t count : each.ack_buckets())
            sample.acks[std::min(bucket++, sample.acks.size() - 1)] += count;
    }
}

void MergedHistory::read(uint64_t after_ms, const std::vector<NodeId>& running,
                         v1::HistoryReply& out) const {
    out.set_interval_ms(static_cast<uint32_t>(scale_.interval.count()));
    out.set_window_seconds(static_cast<uint32_t>(scale_.window / std::chrono::seconds(1)));
    if (after_ms >= static_cast<uint64_t>(wall_.count())) return;
    std::chrono::milliseconds newest = scale_.floor(wall_);
    const std::chrono::milliseconds after =
        std::max(newest - scale_.window, std::chrono::milliseconds(static_cast<int64_t>(after_ms)));
    const bool awaited =
        std::ranges::any_of(running, [this](NodeId node) { return lacks_newest(node); });
    if (awaited && wall_ < newest + kGrace) newest -= scale_.interval;
    for (auto at = scale_.floor(after) + scale_.interval; at <= newest; at += scale_.interval)
        add_sum(at, out);
}

void MergedHistory::add_sum(std::chrono::milliseconds at, v1::HistoryReply& out) const {
    v1::HistorySample sum;
    AckBuckets acks{};
    std::set<uint32_t> members;
    std::set<uint32_t> present;
    for (const auto& [id, node] : nodes_) {
        const auto slot = node.slots.find(at);
        if (slot == node.slots.end()) continue;
        const TrafficSample& sample = slot->second.sample;
        const double folded = slot->second.folded;
        sum.set_received(sum.received() + sample.received / folded);
        sum.set_delivered(sum.delivered() + sample.delivered / folded);
        sum.set_dropped(sum.dropped() + sample.dropped / folded);
        sum.set_bytes_received(sum.bytes_received() + sample.bytes_received / folded);
        sum.set_bytes_sent(sum.bytes_sent() + sample.bytes_sent / folded);
        sum.set_connections(sum.connections() + sample.connections);
        sum.set_queued(sum.queued() + sample.queued);
        std::ranges::transform(acks, sample.acks, acks.begin(), std::plus());
        members.insert(sample.members.begin(), sample.members.end());
        present.insert(id.value());
    }
    if (present.empty()) return;
    sum.set_at_ms(static_cast<uint64_t>(at.count()));
    sum.set_acks(std::accumulate(acks.begin(), acks.end(), uint64_t{0}));
    sum.set_ack_p50_ms(ack_percentile_ms(acks, 0.5));
    sum.set_ack_p99_ms(ack_percentile_ms(acks, 0.99));
    for (const uint32_t member : members) {
        if (!present.contains(member)) sum.add_missing(member);
    }
    *out.add_samples() = std::move(sum);
}

}  // namespace quorate::broker
