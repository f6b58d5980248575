// `TenantMeter` counts what tenants store, and decides whether they may store more.
//
// No state machine's decision depends on it, so replicas stay equal whether or not they have one.
//
// Thread: the shards' workers, several at a time. Owner: the broker; it outlives the shards.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace quorate::cluster {

class TenantMeter {
  public:
    TenantMeter() = default;
    virtual ~TenantMeter() = default;
    TenantMeter(const TenantMeter&) = delete;
    TenantMeter& operator=(const TenantMeter&) = delete;

    // A replica on this node has gained or lost sessions of the tenant.
    virtual void sessions_changed(std::string_view tenant, int difference) = 0;
    // If this returns false, there is no need to call may_retain().
    [[nodiscard]] virtual bool has_tenants() const = 0;
    // A topic's owner calls this, and stores the message if it returns true. `replaced` is the size
    // of the topic's present retained message, if it has one.
    [[nodiscard]] virtual bool may_retain(std::string_view topic, uint64_t bytes,
                                          std::optional<uint64_t> replaced) = 0;
};

}  // namespace quorate::cluster
