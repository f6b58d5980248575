// `TenantReport`: what every tenant uses in the whole cluster, as of the last round.
//
// Thread: any; immutable once it is shared.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "broker/tenants/tenant_table.h"

namespace quorate::broker {

struct UsageTotals {
    mqtt::TenantQuotas amounts{};  // each in the unit of its quota; the rate is rounded
    double publish_rate = 0;
    bool waits = false;  // its publishers have waited for the rate
    uint64_t published = 0;
    uint64_t refused = 0;
    uint64_t published_here = 0;  // on this node
    uint64_t refused_here = 0;

    bool operator==(const UsageTotals&) const = default;
    // From 0 to 1, which means that more is refused, delayed or dropped. 0 without that quota.
    [[nodiscard]] double filled(const mqtt::TenantQuota& quota,
                                const mqtt::TenantQuotas& limits) const {
        // Bytes never reach their limit exactly, and queues are trimmed to a little below it.
        constexpr double kFullOfBytes = 0.9;
        const auto limit = static_cast<double>(limits.*quota.field);
        if (limit == 0) return 0;
        const double part = static_cast<double>(amounts.*quota.field) / limit;
        const bool of_rate = quota.field == &mqtt::TenantQuotas::publish_rate;
        if (of_rate) return waits ? 1 : std::min(part, kFullOfBytes);
        return part >= (quota.of_bytes() ? kFullOfBytes : 1) ? 1 : part;
    }
    [[nodiscard]] const mqtt::TenantQuota& fullest(const mqtt::TenantQuotas& limits) const {
        return *std::ranges::max_element(mqtt::kTenantQuotas, {},
                                         [&](const auto& quota) { return filled(quota, limits); });
    }
};

struct TenantReport {
    std::shared_ptr<const TenantTable> tenants;  // null: none exists
    std::vector<uint32_t> missing_nodes{};       // whose connections and shards are not counted
    std::function<UsageTotals(std::string_view name)> use_of = [](std::string_view) {
        return UsageTotals();
    };
};

}  // namespace quorate::broker
