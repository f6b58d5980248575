// `TenantUsage`: what one tenant uses, as this node knows it, against its quotas.
//
// What happens on this node counts at once. What the other nodes hold comes with each settle().
//
// Thread: any. Owner: the UsageTable and the tenant's clients. Spec: G17.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::broker {

class TenantUsage {
  public:
    // The counters of this node. All but the first only grow, or sum up differences.
    struct Reading {
        uint64_t connections = 0;
        uint64_t published = 0;
        uint64_t waits = 0;  // of publishers, for the rate
        uint64_t refused = 0;
        int64_t retained = 0;  // that the owners on this node have taken
        int64_t retained_bytes = 0;
    };
    // What is added to those counters to get the use of the whole cluster.
    struct Elsewhere {
        uint64_t connections = 0;
        std::vector<uint64_t> clients{};  // of these, sorted; known only at the quota
        uint64_t sessions = 0;            // in shards without a replica here
        int64_t retained = 0;
        int64_t retained_bytes = 0;
        double rate_share = 1;  // the part of the publish rate that this node may use
    };

    explicit TenantUsage(std::string_view name) : holder_(mqtt::tenant_holder(name)) {}

    [[nodiscard]] uint64_t holder() const { return holder_; }
    void set_quotas(const mqtt::TenantQuotas& quotas);
    void settle(Elsewhere elsewhere);
    [[nodiscard]] Reading read() const;
    [[nodiscard]] std::vector<uint64_t> clients() const;
    [[nodiscard]] bool has_sessions() const;

    // `client` is the hash of its ID. One that takes over its own connection needs no room. After
    // a yes, leave() is owed.
    [[nodiscard]] bool enter(uint64_t client);
    void leave(uint64_t client);
    void sessions_changed(int difference);
    [[nodiscard]] bool sessions_full() const;
    // As UsageTracker::may_retain.
    [[nodiscard]] bool may_retain(uint64_t bytes, std::optional<uint64_t> replaced);
    // The quota that a new retained message of this size would exceed; null: none.
    [[nodiscard]] const char* retained_obstacle(uint64_t bytes) const;

    // The time that a message takes of this node's share of the rate. 0: there is no limit.
    [[nodiscard]] std::chrono::nanoseconds publish_cost() const {
        return std::chrono::nanoseconds(publish_cost_ns_.load(kAnyOrder));
    }
    [[nodiscard]] uint64_t queued_bytes_max() const { return queued_bytes_max_.load(kAnyOrder); }
    // Delayed messages are never trimmed, so they are refused once they alone fill that quota.
    void set_delayed_bytes(uint64_t bytes) { delayed_bytes_.store(bytes, kAnyOrder); }
    [[nodiscard]] bool takes_delayed() const {
        return queued_bytes_max() == 0 || delayed_bytes_.load(kAnyOrder) < queued_bytes_max();
    }
    void note_published() { published_.fetch_add(1, kAnyOrder); }
    void note_wait() { waits_.fetch_add(1, kAnyOrder); }
    void note_refused() { refused_.fetch_add(1, kAnyOrder); }

  private:
    static constexpr std::memory_order kAnyOrder = std::memory_order_relaxed;

    // These two require the lock.
    void update_publish_cost();
    [[nodiscard]] const char* obstacle(int64_t messages, int64_t bytes) const;

    const uint64_t holder_;
    std::atomic<int64_t> publish_cost_ns_{0};
    std::atomic<uint64_t> queued_bytes_max_{0};
    std::atomic<uint64_t> delayed_bytes_{0};  // in this node's replicas, as of the last census
    std::atomic<uint64_t> published_{0};
    std::atomic<uint64_t> waits_{0};
    std::atomic<uint64_t> refused_{0};
    mutable std::mutex mutex_;  // guards the rest
    mqtt::TenantQuotas quotas_;
    Elsewhere elsewhere_;
    std::unordered_map<uint64_t, uint32_t> connections_;  // by client
    int64_t sessions_ = 0;                                // in this node's replicas
    int64_t retained_ = 0;
    int64_t retained_bytes_ = 0;
};

// What another node has of a tenant's publishes.
struct RateDemand {
    double rate = 0;
    bool waits = false;  // it would take more
};
// This node's part of the quota: an even part of what the satisfied nodes leave, and never less
// than an even part of the whole. Requires: `quota` is above 0.
[[nodiscard]] double rate_share(uint64_t quota, const std::vector<RateDemand>& others);

}  // namespace quorate::broker
