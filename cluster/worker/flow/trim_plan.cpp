#include "cluster/worker/flow/trim_plan.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace quorate::cluster {
namespace {

constexpr unsigned kStepBits = 4;
constexpr uint64_t kBucketsPerPower = 1U << kStepBits;
// What an offline queue keeps while other queues are larger.
constexpr uint64_t kFloorMessages = 10'000;
constexpr uint64_t kFloorBytes = uint64_t{64} << 20U;

std::size_t bucket_of(uint64_t value) {
    if (value < kBucketsPerPower) return value;
    const auto shift = static_cast<unsigned>(std::bit_width(value)) - kStepBits - 1;
    return shift * kBucketsPerPower + (value >> shift);
}

uint64_t bucket_start(std::size_t bucket) {
    if (bucket < kBucketsPerPower) return bucket;
    return (kBucketsPerPower + bucket % kBucketsPerPower) << (bucket / kBucketsPerPower - 1);
}

// The highest of `buckets` for which `enough` holds; it holds for all lower ones. 0 if none.
template <typename Enough>
std::size_t highest_bucket(std::size_t buckets, const Enough& enough) {
    std::size_t low = 0;
    for (std::size_t high = buckets; high - low > 1;) {
        const std::size_t middle = (low + high) / 2;
        (enough(middle) ? low : high) = middle;
    }
    return low;
}

}  // namespace

uint64_t share_of(uint64_t amount, uint64_t part, uint64_t whole) {
    if (part >= whole) return amount;
    return static_cast<uint64_t>(static_cast<double>(amount) * static_cast<double>(part) /
                                 static_cast<double>(whole));
}

QueueCost OfflineQueue::with_floor() const {
    return {cost,
            std::min(share_of(cost, kFloorMessages, messages), share_of(cost, kFloorBytes, bytes))};
}

uint64_t TrimPlan::allowed(std::string_view group, uint64_t cost) const {
    const auto sum = spread.find(group);
    if (sum == spread.end()) return cost;
    return share_of(cost, allowed(sum->second.with_floor()), sum->second.cost);
}

uint64_t TrimPlan::allowed(const QueueCost& queue) const {
    return std::min({queue.cost, std::max(queue.floor, offline_level), level});
}

void QueueCensus::Histogram::add(uint64_t value) {
    ++count[bucket_of(value)];
    sum[bucket_of(value)] += value;
}

uint64_t QueueCensus::Histogram::above(std::size_t bucket) const {
    const uint64_t level = bucket_start(bucket);
    uint64_t excess = 0;
    for (std::size_t at = bucket; at < kBuckets; ++at)
        excess += sum[at] - count[at] * level;
    return excess;
}

void QueueCensus::add(const QueueCost& queue) {
    costs_.add(queue.cost);
    floors_.add(std::min(queue.floor, queue.cost));
}

void QueueCensus::add(std::string_view group, const OfflineQueue& queue) {
    OfflineQueue& sum = spread_[std::string(group)];
    sum = {sum.cost + queue.cost, sum.messages + queue.messages, sum.bytes + queue.bytes};
}

void QueueCensus::add(const QueueCensus& other) {
    for (const auto& [group, sum] : other.spread_)
        add(group, sum);
    for (std::size_t at = 0; at < kBuckets; ++at) {
        costs_.count[at] += other.costs_.count[at];
        costs_.sum[at] += other.costs_.sum[at];
        floors_.count[at] += other.floors_.count[at];
        floors_.sum[at] += other.floors_.sum[at];
    }
}

uint64_t QueueCensus::total() const {
    uint64_t cost = costs_.above(0);
    for (const auto& [group, sum] : spread_)
        cost += sum.cost;
    return cost;
}

TrimPlan QueueCensus::plan(uint64_t excess) const {
    QueueCensus all = *this;
    for (const auto& [group, sum] : spread_)
        all.add(sum.with_floor());
    TrimPlan levels = all.levels_for(excess);
    levels.spread = std::move(all.spread_);
    return levels;
}

TrimPlan QueueCensus::levels_for(uint64_t excess) const {
    TrimPlan levels;
    if (excess == 0) return levels;
    const auto freed_offline = [this](std::size_t bucket) {
        return costs_.above(bucket) - floors_.above(bucket);
    };
    levels.offline_level = bucket_start(highest_bucket(
        kBuckets, [&](std::size_t bucket) { return freed_offline(bucket) >= excess; }));
    if (freed_offline(0) >= excess) return levels;
    const uint64_t rest = excess - freed_offline(0);
    levels.level = bucket_start(highest_bucket(
        kBuckets, [&](std::size_t bucket) { return floors_.above(bucket) >= rest; }));
    return levels;
}

}  // namespace quorate::cluster
