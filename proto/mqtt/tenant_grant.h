// `TenantGrant`: the tenants whose messages a queue outside them stores.
//
// Shards do not know the tenants, so a grant and a message name one by a hash of its name. If two
// names shared a hash, a queue would store too much, and the check at delivery would still hold.
//
// Pure. Thread: any; a value. Errors: read() fails its reader on malformed bytes. Spec: G9, R-22.
#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/bytes.h"
#include "proto/base/hash.h"

namespace quorate::mqtt {

// Part of the stored format.
enum class TenantKey : uint64_t { None = 0 };

[[nodiscard]] inline TenantKey key_of_tenant(std::string_view name) {
    return TenantKey{hash64(name) | 1U};
}

class TenantGrant {
  public:
    // A grant for more tenants than this is one for all. Part of the stored format.
    static constexpr std::size_t kTenantsMax = 1024;

    TenantGrant() = default;  // for no tenant
    // Requires: no key is None.
    explicit TenantGrant(std::vector<TenantKey> keys) : keys_(std::move(keys)) {
        std::ranges::sort(keys_);
        keys_.erase(std::ranges::unique(keys_).begin(), keys_.end());
        all_ = keys_.size() > kTenantsMax;
        if (all_) keys_ = {};
    }
    [[nodiscard]] static TenantGrant for_all() {
        TenantGrant grant;
        grant.all_ = true;
        return grant;
    }

    auto operator<=>(const TenantGrant&) const = default;

    [[nodiscard]] bool is_all() const { return all_; }
    [[nodiscard]] bool empty() const { return !all_ && keys_.empty(); }
    // A message of no tenant needs no grant.
    [[nodiscard]] bool covers(TenantKey tenant) const {
        return tenant == TenantKey::None || all_ || std::ranges::binary_search(keys_, tenant);
    }
    [[nodiscard]] bool includes(const TenantGrant& other) const {
        return all_ || (!other.all_ && std::ranges::includes(keys_, other.keys_));
    }
    void add(const TenantGrant& other) {
        if (includes(other)) return;
        std::vector<TenantKey> both;
        std::ranges::set_union(keys_, other.keys_, std::back_inserter(both));
        *this = other.all_ ? for_all() : TenantGrant(std::move(both));
    }

    void write(RecordWriter& out) const {
        out.u16(all_ ? kAll : static_cast<uint16_t>(keys_.size()));
        for (const TenantKey key : keys_)
            out.u64(std::to_underlying(key));
    }
    [[nodiscard]] static TenantGrant read(RecordReader& in) {
        const uint16_t count = in.u16();
        if (count == kAll) return for_all();
        if (count > kTenantsMax) in.fail();
        TenantGrant grant;
        for (TenantKey last = TenantKey::None; grant.keys_.size() < count && !in.failed();) {
            const TenantKey key{in.u64()};
            if (key <= std::exchange(last, key)) in.fail();
            grant.keys_.push_back(key);
        }
        return grant;
    }

  private:
    static constexpr uint16_t kAll = UINT16_MAX;  // in place of the count

    bool all_ = false;
    std::vector<TenantKey> keys_;  // ascending
};

}  // namespace quorate::mqtt
