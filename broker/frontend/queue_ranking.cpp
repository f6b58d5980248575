#include "broker/frontend/queue_ranking.h"

namespace quorate::broker {
namespace {

// Sizes within a quarter of the largest count as equal. Otherwise the loops would wait for each
// other's reports, and many similar queues would be evicted at only one per tick.
bool about_as_large(uint64_t bytes, uint64_t largest) {
    return bytes >= largest - largest / 4;
}

}  // namespace

void QueueRanking::add(uint64_t holder, uint32_t slot, uint64_t bytes, uint64_t limit) {
    Holder& known = holders_[holder];
    known.queues.emplace(bytes, slot);
    known.here += bytes;
    known.limit = std::max(known.limit, limit);
}

std::optional<uint32_t> QueueRanking::Holder::take() {
    if (queues.empty() || !about_as_large(queues.rbegin()->first, largest_elsewhere))
        return std::nullopt;
    const auto [size, slot] = queues.extract(std::prev(queues.end())).value();
    here -= size;
    return slot;
}

void QueueRanking::rank() {
    if (!ranked_.empty() || holders_.empty()) return;
    std::unique_lock lock(reports_.mutex);
    for (const auto& [loop, entries] : reports_.by_loop) {
        if (loop == loop_) continue;
        for (const HolderReports::Entry& entry : entries) {
            Holder& known = holders_[entry.holder];
            known.elsewhere += entry.bytes;
            known.largest_elsewhere = std::max(known.largest_elsewhere, entry.largest);
        }
    }
    lock.unlock();
    for (auto& [key, holder] : holders_)
        ranked_.emplace(holder.bytes(), &holder);
}

std::optional<uint32_t> QueueRanking::take_largest() {
    rank();
    for (auto at = ranked_.begin();
         at != ranked_.end() && about_as_large(at->first, ranked_.begin()->first); ++at) {
        Holder* const holder = at->second;
        const auto slot = holder->take();
        if (!slot) continue;
        ranked_.erase(at);
        ranked_.emplace(holder->bytes(), holder);
        return slot;
    }
    return std::nullopt;
}

std::vector<uint32_t> QueueRanking::take_above_limits() {
    rank();
    std::vector<uint32_t> slots;
    for (auto& [key, holder] : holders_) {
        while (holder.bytes() > holder.limit) {
            const auto slot = holder.take();
            if (!slot) break;
            slots.push_back(*slot);
        }
    }
    return slots;
}

void QueueRanking::report() const {
    std::vector<HolderReports::Entry> entries;
    for (const auto& [key, holder] : holders_) {
        if (!holder.queues.empty())
            entries.push_back({key, holder.here, holder.queues.rbegin()->first});
    }
    std::ranges::sort(entries, std::greater(), &HolderReports::Entry::bytes);
    entries.resize(std::min(entries.size(), HolderReports::kEntriesMax));
    const std::lock_guard lock(reports_.mutex);
    reports_.by_loop[loop_] = entries;
}

}  // namespace quorate::broker
