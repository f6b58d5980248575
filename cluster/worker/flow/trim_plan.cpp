#include "cluster/worker/flow/trim_plan.h"

#include <algorithm>
#include <bit>

namespace quorate::cluster {
namespace {

constexpr unsigned kStepBits = 4;
constexpr uint64_t kBucketsPerPower = 1U << kStepBits;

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

void QueueCensus::add(const QueueCensus& other) {
    for (std::size_t at = 0; at < kBuckets; ++at) {
        costs_.count[at] += other.costs_.count[at];
        costs_.sum[at] += other.costs_.sum[at];
        floors_.count[at] += other.floors_.count[at];
        floors_.sum[at] += other.floors_.sum[at];
    }
}

TrimPlan QueueCensus::plan(uint64_t excess) const {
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
