// `UsageSums`: adds up what the tenants use on all nodes. A round is read(), take() for each other
// node, and settle(). It visits only the tenants whose usage or quotas have changed somewhere.
//
// It does no I/O. Thread: one for the rounds, and any for part(). Owner: UsageExchange. Bounded: an
// entry for each tenant and node.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/tenants/usage_table.h"
#include "proto/base/ids.h"

namespace quorate::broker {

// What one node adds to the sums: its connections, and the shards that it leads.
struct UsagePart {
    struct Entry {
        UsageTotals use{};
        std::vector<uint64_t> clients{};  // the connected ones, while the tenant is at its quota
        bool operator==(const Entry&) const = default;
    };

    uint64_t version = 0;       // 0: the node cannot tell changes
    bool changes_only = false;  // Then an empty entry says that the tenant uses nothing any more.
    std::map<std::string, Entry> tenants{};
};

class UsageSums {
  public:
    // Requires: no earlier start of this node has used the versions from `first_version` on.
    UsageSums(UsageTable& table, uint64_t first_version)
        : table_(table), version_(first_version), oldest_version_(first_version) {}

    // Reads this node's usage, `passed` after the last time. Returns what has changed for the
    // quotas of queued bytes.
    [[nodiscard]] std::vector<cluster::TenantTotal> read(std::chrono::duration<double> passed);
    // The changes since that version of this node's part, or all of it if they are not known.
    [[nodiscard]] UsagePart part(uint64_t since) const;

    // The version of that node's part that was taken last; 0: none.
    [[nodiscard]] uint64_t version_of(NodeId node) const;
    void take(NodeId node, UsagePart part);
    void forget_all_but(std::span<const NodeId> nodes);
    // Gives each tenant its sums, and returns how many it has visited. `complete`: every shard has
    // a replica here.
    std::size_t settle(bool complete);

  private:
    // What is added to a counter of retained messages that this node has taken.
    struct RetainedOffset {
        int64_t value = 0;
        int64_t taken_lately = 0;  // between the last two readings

        // A message that was taken lately may not be stored yet, and so be missing from `counted`.
        // The offset therefore falls only as far as such messages cannot explain.
        int64_t settle(int64_t counted) {
            return value = std::clamp(value, counted, counted + taken_lately);
        }
    };
    struct Own {
        TenantUsage::Reading reading{};
        UsagePart::Entry entry{};
        uint64_t version = 0;  // of its last change
        RetainedOffset retained{};
        RetainedOffset retained_bytes{};
    };

    void read_tenant(const mqtt::TenantRecord& tenant, TenantUsage& usage, double seconds);
    void drop_tenant(const std::string& name);
    void offer(const std::string& name, const TenantUsage::Reading& reading,
               UsagePart::Entry entry);
    void settle_tenant(const mqtt::TenantRecord& tenant);

    UsageTable& table_;
    std::shared_ptr<const TenantTable> tenants_;  // as of read()
    std::map<NodeId, UsagePart> others_;
    std::set<std::string> due_;    // for settle()
    std::set<std::string> again_;  // for the next read(), changed or not
    std::set<std::string> gone_;   // The removed tenants that `own_` still has empty entries for.
    uint64_t offered_clients_ = 0;
    bool complete_ = true;
    mutable std::mutex mutex_;  // is held to change the rest, and by part()
    std::map<std::string, Own> own_;
    std::set<std::pair<uint64_t, std::string>> by_version_;
    uint64_t version_;
    uint64_t oldest_version_;  // that changes can be told from
};

}  // namespace quorate::broker
