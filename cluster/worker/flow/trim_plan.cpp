#include "cluster/worker/flow/trim_plan.h"

#include <algorithm>
#include <bit>

#include "cluster/mutants.h"

namespace quorate::cluster {

uint64_t share_of(uint64_t amount, uint64_t part, uint64_t whole) {
    if (part >= whole) return amount;
    return static_cast<uint64_t>(static_cast<double>(amount) * static_cast<double>(part) /
                                 static_cast<double>(whole));
}

SizeHistogram::Bin& SizeHistogram::bin_of(uint64_t size) {
    const auto shift = static_cast<uint32_t>(std::bit_width(size >> 5U));
    const uint32_t key = shift * 16 + static_cast<uint32_t>(size >> shift);
    const auto at = std::ranges::lower_bound(bins_, key, {}, &Bin::key);
    return at != bins_.end() && at->key == key ? *at : *bins_.insert(at, {key});
}

void SizeHistogram::add(uint64_t size) {
    Bin& bin = bin_of(size);
    ++bin.count;
    bin.sum += size;
    sum_ += size;
}

void SizeHistogram::remove(uint64_t size) {
    Bin& bin = bin_of(size);
    --bin.count;
    bin.sum -= size;
    sum_ -= size;
}

uint64_t SizeHistogram::level(uint64_t keep) const {
    uint64_t above = 0;
    for (const Bin& bin : bins_)
        above += bin.count;
    // Smallest first, a bin is kept whole while its mean fits an equal share of what is left.
    uint64_t left = keep;
    for (const Bin& bin : bins_) {
        if (bin.count == 0) continue;
        if (bin.sum > left / above * bin.count && sum_ > keep) return left / above;
        left -= bin.sum;
        above -= bin.count;
    }
    return keep;
}

void TrimPlan::add(uint64_t holder, uint64_t cost, uint64_t limit) {
    if (cost == 0) return;
    if (holder == 0) return sums_.add(cost);
    Holder& known = holders_[holder];
    if (known.queues.sum() != 0) sums_.remove(known.queues.sum());
    known.queues.add(cost);
    known.limit = std::max(known.limit, limit);
    sums_.add(known.queues.sum());
}

const TrimPlan::Holder* TrimPlan::find(uint64_t holder) const {
    const auto found = holders_.find(holder);
    return found != holders_.end() ? &found->second : nullptr;
}

uint64_t TrimPlan::allowed(uint64_t holder, uint64_t level) const {
    if (mutated(RuleMutant::SmallHolderPays)) return 0;
    const Holder* known = find(holder);
    return known != nullptr ? known->queues.level(level) : level;
}

bool TrimPlan::clear_some(std::size_t holders) {
    sums_ = {};
    for (; holders > 0 && !holders_.empty(); --holders)
        holders_.erase(holders_.begin());
    return holders_.empty();
}

}  // namespace quorate::cluster
