// `UsageTracker` adds up what tenants store in the replicas of a node, and decides whether they may
// store more.
//
// It also says which tenant owns a topic. No state machine's decision depends on it, so replicas
// stay equal whether or not they have one.
//
// Thread: the shards' workers, several at a time. Owner: the broker; it outlives the shards.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_grant.h"

namespace quorate::cluster {

// Returns the tenant that owns a stored topic, be it removed. Thread: any.
using TenantLookup = std::function<mqtt::TenantKey(std::string_view topic)>;

// What a tenant stores, or a change of that.
struct StoredUsage {
    int64_t sessions = 0;
    int64_t retained = 0;  // without those that are exempt
    int64_t retained_bytes = 0;
    int64_t queued_bytes = 0;   // of sessions, groups and delayed messages
    int64_t delayed_bytes = 0;  // the part of the last

    void add(const StoredUsage& other, int64_t times = 1) {
        sessions += other.sessions * times;
        retained += other.retained * times;
        retained_bytes += other.retained_bytes * times;
        queued_bytes += other.queued_bytes * times;
        delayed_bytes += other.delayed_bytes * times;
    }
    bool operator==(const StoredUsage&) const = default;
};

// What a replica's counts are added to. One that is being loaded counts for nothing yet.
enum class UsageRole : uint8_t { None, Follower, Leader };

// The sums of one tenant.
class UsageSink {
  public:
    UsageSink() = default;
    virtual ~UsageSink() = default;
    UsageSink(const UsageSink&) = delete;
    UsageSink& operator=(const UsageSink&) = delete;

    // Adds `change` so many times to the sum of all replicas, and to that of the leaders.
    virtual void stored_changed(const StoredUsage& change, int64_t held, int64_t led) = 0;
};

// The topics from `from` on and before `to`. An empty `to` is no bound.
struct TopicRange {
    std::string from{};
    std::string to{};
};

// The level of the prefix itself, what lies under it, and what lies under the tenant's root.
// Requires: `prefix` ends with a slash.
[[nodiscard]] inline std::vector<TopicRange> topics_of_tenant(std::string_view name,
                                                              std::string_view prefix) {
    const std::string level(prefix.substr(0, prefix.size() - 1));
    const std::string root = std::string(mqtt::kTenantRoot).append(name);
    // The character after the slash is 0.
    return {{level, level + '\0'}, {level + '/', level + '0'}, {root + '/', root + '0'}};
}

// Says which tenant owns which topics, as of one version of the tenants.
struct TenantPrefixes {
    // Returns an empty name for a topic of no tenant, or of a removed one.
    using OwnerOf = std::function<std::string_view(std::string_view topic)>;

    uint64_t version = 0;
    OwnerOf owner_of{};  // empty if there is no tenant
    // The names and prefixes of those that have come or gone since the version that was asked
    // for, in order. None: too many to tell.
    std::optional<std::vector<std::pair<std::string, std::string>>> changed{};
};

// A tenant's quota of queued bytes, and what this node's replicas hold of it.
struct TenantTotal {
    uint64_t holder = 0;  // mqtt::tenant_holder()
    uint64_t limit = 0;   // 0: it has none
    uint64_t held = 0;
};

class UsageTracker {
  public:
    UsageTracker() = default;
    virtual ~UsageTracker() = default;
    UsageTracker(const UsageTracker&) = delete;
    UsageTracker& operator=(const UsageTracker&) = delete;

    // style-exempt(shared_ptr): the sums of a removed tenant go with the last replica that has any.
    [[nodiscard]] virtual std::shared_ptr<UsageSink> sink_of(std::string_view tenant) = 0;
    virtual void replicas_changed(int difference) = 0;
    [[nodiscard]] virtual TenantPrefixes prefixes(uint64_t since_version) const = 0;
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
