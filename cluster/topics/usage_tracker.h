// `UsageTracker` counts what tenants store, and decides whether they may store more.
//
// It also says which tenant owns a topic. No state machine's decision depends on it, so replicas
// stay equal whether or not they have one.
//
// Thread: the shards' workers, several at a time. Owner: the broker; it outlives the shards.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "proto/mqtt/tenant_grant.h"

namespace quorate::cluster {

// Returns the tenant that owns a stored topic, be it removed. Thread: any.
using TenantLookup = std::function<mqtt::TenantKey(std::string_view topic)>;

class UsageTracker {
  public:
    UsageTracker() = default;
    virtual ~UsageTracker() = default;
    UsageTracker(const UsageTracker&) = delete;
    UsageTracker& operator=(const UsageTracker&) = delete;

    // A replica on this node has gained or lost sessions of the tenant.
    virtual void sessions_changed(std::string_view tenant, int difference) = 0;
    // If this returns false, there is no need to call may_retain().
    [[nodiscard]] virtual bool has_tenants() const = 0;
    // A topic's owner calls this, and stores the message if it returns true. `replaced` is the size
    // of the topic's present retained message, if it has one.
    [[nodiscard]] virtual bool may_retain(std::string_view topic, uint64_t bytes,
                                          std::optional<uint64_t> replaced) = 0;
    // It is 0 until there is a tenant, and changes whenever lookup() does. It takes no lock.
    [[nodiscard]] virtual uint64_t version() const = 0;
    // It knows the tenants of this moment, and is empty if there is none.
    [[nodiscard]] virtual TenantLookup lookup() const = 0;
};

}  // namespace quorate::cluster
