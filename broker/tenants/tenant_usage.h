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
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "broker/tenants/tenant_report.h"
#include "cluster/topics/usage_tracker.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::broker {

// The tenants whose usage has changed since it was read.
struct ChangedTenants {
    std::mutex mutex;  // guards the names; no other lock is taken under it
    std::vector<std::string> names;
};

class TenantUsage final : public cluster::UsageSink {
  public:
    // The counters of this node. The five in the middle only grow, or sum up differences.
    struct Reading {
        uint64_t connections = 0;
        uint64_t published = 0;
        uint64_t waits = 0;  // of publishers, for the rate
        uint64_t refused = 0;
        int64_t retained = 0;  // that the owners on this node have taken
        int64_t retained_bytes = 0;
        cluster::StoredUsage held{};  // in all replicas
        cluster::StoredUsage led{};   // in those that lead their shards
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

    // `changed` outlives it.
    TenantUsage(std::string_view name, ChangedTenants& changed)
        : name_(name), holder_(mqtt::tenant_holder(name)), changed_(changed) {}

    [[nodiscard]] uint64_t holder() const { return holder_; }
    void set_quotas(const mqtt::TenantQuotas& quotas);
    // Puts its name into the list of changed tenants, unless it has been there since read().
    void note_change() {
        if (!listed_.load()) list();
    }
    [[nodiscard]] Reading read();
    void settle(Elsewhere elsewhere, const UsageTotals& totals = {});
    // In the whole cluster, as of the last settle().
    [[nodiscard]] UsageTotals totals() const;
    // Sorted.
    [[nodiscard]] std::vector<uint64_t> clients() const;

    // `client` is the hash of its ID. One that takes over its own connection needs no room. After
    // a yes, leave() is owed.
    [[nodiscard]] bool enter(uint64_t client);
    void leave(uint64_t client);
    void stored_changed(const cluster::StoredUsage& change, int64_t held, int64_t led) override;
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
    [[nodiscard]] bool takes_delayed() const {
        return queued_bytes_max() == 0 || delayed_bytes_.load(kAnyOrder) < queued_bytes_max();
    }
    void note_published() { count(published_); }
    void note_wait() { count(waits_); }
    void note_refused() { count(refused_); }

  private:
    static constexpr std::memory_order kAnyOrder = std::memory_order_relaxed;

    // It is ordered with `listed_`, so that either read() sees the count or the name is listed
    // anew.
    void count(std::atomic<uint64_t>& counter) {
        ++counter;
        note_change();
    }
    void list();
    // These two require the lock.
    void update_publish_cost();
    [[nodiscard]] const char* obstacle(int64_t messages, int64_t bytes) const;

    const std::string name_;
    const uint64_t holder_;
    ChangedTenants& changed_;
    std::atomic<bool> listed_{false};
    std::atomic<int64_t> publish_cost_ns_{0};
    std::atomic<uint64_t> queued_bytes_max_{0};
    std::atomic<uint64_t> delayed_bytes_{0};  // in this node's replicas
    std::atomic<uint64_t> published_{0};
    std::atomic<uint64_t> waits_{0};
    std::atomic<uint64_t> refused_{0};
    mutable std::mutex mutex_;  // guards the rest
    mqtt::TenantQuotas quotas_;
    Elsewhere elsewhere_;
    UsageTotals totals_;
    std::unordered_map<uint64_t, uint32_t> connections_;  // by client
    cluster::StoredUsage held_;
    cluster::StoredUsage led_;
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
