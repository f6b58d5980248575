// Finds out what the tenants use in the whole cluster. About once a second it reads what has
// changed on this node, asks the other nodes for their parts, and settles the sums; see UsageSums.
//
// Thread: start() and stop() on the main one, the rest on any; rounds have their own. Owner: the
// broker, which stops it before the cluster. Errors: a node that does not answer counts as empty,
// and the report names it.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/node_asker.h"
#include "broker/tenants/tenant_report.h"
#include "broker/tenants/usage_sums.h"
#include "proto/base/periodic_thread.h"

namespace quorate::broker {

class UsageExchange {
  public:
    UsageExchange(cluster::Cluster& cluster, UsageTable& table, NodeDoor door);

    // Reads this node's share before the first client comes, so that a restart frees no quota.
    void start();
    void stop() { thread_.stop(); }

    // See UsageSums::part.
    [[nodiscard]] v1::TenantUsagePart part(uint64_t since) const;
    // Never null.
    [[nodiscard]] std::shared_ptr<const TenantReport> report() const;

  private:
    enum class Round : uint8_t { Alone, WithOthers };
    using Clock = std::chrono::steady_clock;

    void run_round(Round round);
    // Returns the nodes that did not answer.
    [[nodiscard]] std::vector<uint32_t> ask_others();

    cluster::Cluster& cluster_;
    UsageTable& table_;
    const NodeAsker nodes_;
    UsageSums sums_;
    Clock::time_point read_at_;
    uint64_t followed_ = 0;     // the version of the tenants that all replicas have followed
    mutable std::mutex mutex_;  // guards the report
    std::shared_ptr<const TenantReport> report_ = std::make_shared<const TenantReport>();
    PeriodicThread thread_{"tenant-usage", PeriodicThread::Priority::Low};
};

}  // namespace quorate::broker
