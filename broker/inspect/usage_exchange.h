// Finds out what the tenants use in the whole cluster. In each round it counts this node's share,
// asks the other nodes for their last counts, and settles each usage with the sums.
//
// A round begins about once a second, or less often if it would take more than a twentieth of a
// worker's time. There is none without tenants.
//
// Thread: start() and supervise() on the main one, the rest on any; rounds have their own. Owner:
// the broker, which stops it before the cluster. Errors: a node that does not answer counts as
// empty, and the report names it.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/node_asker.h"
#include "broker/auth/work_pool.h"
#include "broker/tenants/tenant_report.h"
#include "broker/tenants/usage_table.h"

namespace quorate::broker {

class UsageExchange {
  public:
    UsageExchange(cluster::Cluster& cluster, UsageTable& table, NodeDoor door);

    // Counts this node's share before the first client comes, so that a restart frees no quota.
    void start() { run_round(Round::Alone); }
    void supervise();
    void stop() { thread_.stop(); }

    [[nodiscard]] v1::TenantUsagePart part() const;
    // Never null.
    [[nodiscard]] std::shared_ptr<const TenantReport> report() const;

  private:
    enum class Round : uint8_t { Alone, WithOthers };
    using Clock = std::chrono::steady_clock;
    struct Share;
    struct Others;

    void run_round(Round round);
    void read_usages(const TenantTable& tenants, std::vector<Share>& shares);
    void offer(const TenantTable& tenants, const std::vector<Share>& shares);
    void ask_others(TenantReport& report, std::vector<Others>& others) const;
    // `complete`: see TenantCensus.
    static UsageTotals settle(const Tenant& tenant, const Share& own, Others others, bool complete);

    cluster::Cluster& cluster_;
    UsageTable& table_;
    const NodeAsker nodes_;
    std::atomic<bool> busy_{false};
    // These three belong to the round while busy_, and otherwise to the main thread.
    Clock::time_point next_round_;
    Clock::time_point read_at_;
    std::map<std::string, TenantUsage::Reading, std::less<>> readings_;
    mutable std::mutex mutex_;  // guards the next two
    v1::TenantUsagePart part_;
    std::shared_ptr<const TenantReport> report_ = std::make_shared<const TenantReport>();
    WorkPool thread_{"tenant-usage", 1, 4};  // last: its tasks use the rest
};

}  // namespace quorate::broker
