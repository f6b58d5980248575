// The problems of tenants that are close to a quota, or whose clients a quota has refused.
//
// Pure; time is an argument. Thread: one at a time. Errors: none. Bounded: one problem of each
// kind, which names one tenant and counts the others.
#pragma once

#include <chrono>
#include <map>
#include <string>

#include "broker/admin/overview/last_rise.h"
#include "broker/tenants/tenant_report.h"

namespace quorate::v1 {
class OverviewPart;
class OverviewReply;
}  // namespace quorate::v1

namespace quorate::broker {

// Leaves out the tenants that have reached a quota; see add_tenant_problem().
void add_near_quota_problem(const TenantReport& report, v1::OverviewReply& out);

// Remembers whose clients this node has refused in the last minutes.
class TenantRefusals {
  public:
    // `now` is monotonic.
    void record(std::chrono::seconds now, const TenantReport& report);
    void add_problem(v1::OverviewPart& out) const;

  private:
    std::chrono::seconds now_{0};
    std::map<std::string, LastRise> refused_;
};

}  // namespace quorate::broker
