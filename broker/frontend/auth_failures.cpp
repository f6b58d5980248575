#include "broker/frontend/auth_failures.h"

#include <algorithm>

#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

constexpr unsigned kTimeBits = 48;
constexpr uint64_t kTimeMask = (uint64_t{1} << kTimeBits) - 1;

// Never 0, which no bucket has.
uint64_t tag_of(uint64_t key) {
    return (key >> kTimeBits) | 1U;
}

int64_t time_of(uint64_t bucket) {
    return static_cast<int64_t>(bucket & kTimeMask);
}

}  // namespace

void AuthFailures::set_rate(uint64_t count, Time period) {
    const int64_t whole = std::max<int64_t>(1, period.count());
    const auto cost = [whole](uint64_t failures) {
        const auto most =
            static_cast<int64_t>(std::min<uint64_t>(failures, static_cast<uint64_t>(whole)));
        return failures == 0 ? 0 : whole / most;
    };
    cost_ms_.store(cost(count), std::memory_order_relaxed);
    address_cost_ms_.store(cost(std::min<uint64_t>(count, UINT32_MAX) * kUsersOfAddress),
                           std::memory_order_relaxed);
    period_ms_.store(whole, std::memory_order_relaxed);
}

AuthFailures::Keys AuthFailures::keys(std::string_view user, const PeerAddress& peer) const {
    const std::size_t significant = peer.family == PeerAddress::Family::V6
                                        ? 8  // one customer has a /64
                                        : peer.bytes.size();
    const std::string_view text(reinterpret_cast<const char*>(peer.bytes.data()), significant);
    const uint64_t address = hash64(text, ~seed_);
    return {address, hash64(user, address ^ seed_)};
}

int64_t AuthFailures::whole_at(uint64_t key) const {
    for (const auto& bucket : sets_[key % kSets]) {
        const uint64_t seen = bucket.load(std::memory_order_relaxed);
        if (seen >> kTimeBits == tag_of(key)) return time_of(seen);
    }
    return 0;
}

void AuthFailures::take(uint64_t key, int64_t cost, int64_t now) {
    const int64_t full = now + period_ms_.load(std::memory_order_relaxed);
    Set& set = sets_[key % kSets];
    for (;;) {
        std::atomic<uint64_t>* chosen = set.data();
        uint64_t seen = chosen->load(std::memory_order_relaxed);
        for (auto& bucket : set) {
            const uint64_t other = bucket.load(std::memory_order_relaxed);
            const bool own = other >> kTimeBits == tag_of(key);
            if (!own && time_of(other) >= time_of(seen)) continue;
            chosen = &bucket;
            seen = other;
            if (own) break;
        }
        const bool own = seen >> kTimeBits == tag_of(key);
        const int64_t from = own ? std::max(time_of(seen), now) : now;
        const auto until = static_cast<uint64_t>(std::min(from + cost, full));
        const uint64_t next = tag_of(key) << kTimeBits | (until & kTimeMask);
        if (chosen->compare_exchange_strong(seen, next, std::memory_order_relaxed)) return;
    }
}

AttemptMark AuthFailures::mark_of(AttemptMark::Kind kind, std::string_view text) const {
    return {kind, hash64(text, seed_ + static_cast<uint64_t>(kind))};
}

int64_t AuthFailures::cost_of(AttemptMark mark) const {
    const int64_t cost = cost_ms_.load(std::memory_order_relaxed);
    if (mark.kind != AttemptMark::Kind::ClientId) return cost;
    // Fewer than four attempts a period are too few to share.
    return 4 * cost <= period_ms_.load(std::memory_order_relaxed) ? 2 * cost : cost;
}

bool AuthFailures::banned(std::string_view user, const PeerAddress& peer, Time now,
                          AttemptMark mark) const {
    const int64_t cost = cost_ms_.load(std::memory_order_relaxed);
    if (cost == 0) return false;
    const int64_t full = now.count() + period_ms_.load(std::memory_order_relaxed);
    const auto exhausted = [&](uint64_t key, int64_t next) {
        return std::max(whole_at(key), now.count()) + next > full;
    };
    const Keys of = keys(user, peer);
    return exhausted(of.user, cost) ||
           exhausted(of.address, address_cost_ms_.load(std::memory_order_relaxed)) ||
           (mark.kind != AttemptMark::Kind::None && exhausted(of.user ^ mark.hash, cost_of(mark)));
}

void AuthFailures::failed(std::string_view user, const PeerAddress& peer, Time now,
                          AttemptMark mark) {
    const int64_t cost = cost_ms_.load(std::memory_order_relaxed);
    if (cost == 0) return;
    const Keys of = keys(user, peer);
    if (mark.kind != AttemptMark::Kind::None) {
        const uint64_t own = of.user ^ mark.hash;
        const bool repeat = mark.kind == AttemptMark::Kind::Password && whole_at(own) != 0;
        take(own, cost_of(mark), now.count());
        if (repeat) return;
    }
    take(of.user, cost, now.count());
    take(of.address, address_cost_ms_.load(std::memory_order_relaxed), now.count());
}

}  // namespace quorate::broker
