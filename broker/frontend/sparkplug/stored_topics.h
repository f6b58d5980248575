// Handles Sparkplug topics as the broker stores them. A tenant's topics begin with its prefix, and
// its certificates are among its own `$` topics.
//
// Thread: any; the functions are pure. `tenants` is null if no tenant exists.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/tenants/tenant_table.h"
#include "proto/sparkplug/topic.h"

namespace quorate::broker {

[[nodiscard]] inline std::optional<sparkplug::Topic> parse_stored_sparkplug(
    const TenantTable* tenants, std::string_view stored) {
    const std::string_view own = tenants != nullptr ? tenants->own_topic(stored) : stored;
    std::optional<sparkplug::Topic> topic = sparkplug::parse_topic(own);
    if (topic) topic->prefix = stored.substr(0, stored.size() - own.size());
    return topic;
}

[[nodiscard]] inline std::string stored_certificate_topic(const TenantTable* tenants,
                                                          std::string_view birth) {
    const Tenant* const owner = tenants != nullptr ? tenants->owner_of(birth) : nullptr;
    std::string topic(sparkplug::kCertificatePrefix);
    if (owner == nullptr) return topic.append(birth);
    return owner->mount->topic(topic.append(owner->mount->own_topic(birth)));
}

}  // namespace quorate::broker
