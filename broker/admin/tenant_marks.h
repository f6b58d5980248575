// Stores `open` or `closed` for each tenant from before level 18: closed if a rule of any listener
// of any node selects it, and otherwise open. So no client gains a right, and the mark no longer
// depends on which rules exist.
//
// The leader of `meta` does it as soon as the level has risen, also after a restore. A change of
// the lists does it first, so that the marks follow the rules as they were.
//
// Thread: any that may wait; supervise() on the main one. Errors: Unavailable while a member has
// not said what its files select. Its tenants that others select are closed all the same.
#pragma once

#include <chrono>

#include "broker/admin/admin_target.h"
#include "broker/tenants/tenant_table.h"
#include "proto/base/log.h"
#include "proto/base/periodic_thread.h"

namespace quorate::broker {

// Does nothing below level 18, or if every tenant has its mark.
[[nodiscard]] Status mark_tenants(const AdminTarget& target, const Log& log);

class TenantMarker {
  public:
    TenantMarker(AdminTarget target, const Log& log) : target_(std::move(target)), log_(log) {}

    // `tenants` is null if none exists.
    void supervise(const TenantTable* tenants);
    void stop() { thread_.stop(); }

  private:
    const AdminTarget target_;
    const Log log_;
    std::chrono::steady_clock::time_point next_warning_;  // belongs to the work
    PeriodicThread thread_{"tenant-marks", PeriodicThread::Priority::Low};
};

}  // namespace quorate::broker
