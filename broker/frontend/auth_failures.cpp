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

uint32_t memory_tag(uint64_t key) {
    return static_cast<uint32_t>(key >> 32U) | 1U;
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

AuthFailures::Keys AuthFailures::keys(std::string_view user, const PeerAddress& peer,
                                      AttemptMark mark) const {
    const std::size_t significant = peer.family == PeerAddress::Family::V6
                                        ? 8  // one customer has a /64
                                        : peer.bytes.size();
    const std::string_view text(reinterpret_cast<const char*>(peer.bytes.data()), significant);
    const uint64_t address = hash64(text, ~seed_);
    const uint64_t name = hash64(user, address ^ seed_);
    return {address, name, name ^ mark.hash, mark.kind};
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

int64_t AuthFailures::cost_of(AttemptMark::Kind kind) const {
    const int64_t cost = cost_ms_.load(std::memory_order_relaxed);
    if (kind != AttemptMark::Kind::ClientId) return cost;
    // Fewer than four attempts a period are too few to share.
    return 4 * cost <= period_ms_.load(std::memory_order_relaxed) ? 2 * cost : cost;
}

bool AuthFailures::Memory::has(uint64_t key) const {
    return std::ranges::any_of(tags_[key % tags_.size()], [key](const auto& tag) {
        return tag.load(std::memory_order_relaxed) == memory_tag(key);
    });
}

void AuthFailures::Memory::add(uint64_t key) {
    if (has(key)) return;
    // The oldest falls out.
    uint32_t moved = memory_tag(key);
    for (auto& tag : tags_[key % tags_.size()])
        moved = tag.exchange(moved, std::memory_order_relaxed);
}

void AuthFailures::Memory::remove(uint64_t key) {
    for (auto& tag : tags_[key % tags_.size()]) {
        if (tag.load(std::memory_order_relaxed) == memory_tag(key))
            tag.store(0, std::memory_order_relaxed);
    }
}

bool AuthFailures::has_room(uint64_t key, int64_t cost, Time now) const {
    return cost_ms_.load(std::memory_order_relaxed) == 0 ||
           std::max(whole_at(key), now.count()) + cost <=
               now.count() + period_ms_.load(std::memory_order_relaxed);
}

bool AuthFailures::banned(const Keys& of, Time now) const {
    return !has_room(of.user, cost_of(AttemptMark::Kind::None), now) ||
           !has_room(of.own, cost_of(of.kind), now);
}

bool AuthFailures::may_guess(const Keys& of, Time now) const {
    const int64_t kept = known_.has(of.user) ? 0 : period_ms_.load(std::memory_order_relaxed) / 10;
    return repeats(of) ||
           has_room(of.address, address_cost_ms_.load(std::memory_order_relaxed) + kept, now);
}

bool AuthFailures::may_refuse(const Keys& of, Time now) const {
    return refused_.has(of.own) ||
           has_room(~of.address, address_cost_ms_.load(std::memory_order_relaxed), now);
}

bool AuthFailures::take_refusal(const Keys& of, Time now) {
    const int64_t cost = address_cost_ms_.load(std::memory_order_relaxed);
    if (cost == 0 || refused_.has(of.own)) return true;
    if (!has_room(~of.address, cost, now)) return false;
    take(~of.address, cost, now.count());
    if (of.kind == AttemptMark::Kind::Password) refused_.add(of.own);
    return true;
}

void AuthFailures::failed(const Keys& of, Time now, bool guess) {
    const int64_t cost = cost_ms_.load(std::memory_order_relaxed);
    if (cost == 0) return;
    if (of.kind != AttemptMark::Kind::None) take(of.own, cost_of(of.kind), now.count());
    if (repeats(of)) return;
    if (of.kind == AttemptMark::Kind::Password) failed_.add(of.own);
    // Each of its repeats is charged, and would use up what is kept for others.
    if (of.kind == AttemptMark::Kind::ClientId) known_.remove(of.user);
    take(of.user, cost, now.count());
    if (guess) take(of.address, address_cost_ms_.load(std::memory_order_relaxed), now.count());
}

}  // namespace quorate::broker
