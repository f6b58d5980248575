// Finishes the removal of tenants: it deletes their users, queues and data, and then their records,
// for which `meta` leaves tombstones. For a closing tenant, it deletes only the record, and only if
// the tenant holds nothing.
//
// The node that leads `meta` does it. Each step can be repeated and the record says what is to be
// done, so another node goes on after a failure.
//
// Thread: supervise() on the main one; the work has its own. Owner: the broker, which stops it
// before the cluster. Errors: what fails or has to wait is tried again, and logged once a minute.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "broker/admin/admin_target.h"
#include "broker/tenants/tenant_table.h"
#include "proto/base/log.h"
#include "proto/base/periodic_thread.h"

namespace quorate::broker {

class TenantRemover {
  public:
    TenantRemover(AdminTarget target, const Log& log) : target_(std::move(target)), log_(log) {}

    // `tenants` is null if none exists.
    void supervise(const TenantTable* tenants);
    void stop() { thread_.stop(); }

  private:
    using Clock = std::chrono::steady_clock;

    void run(const std::vector<mqtt::TenantRecord>& tenants);
    [[nodiscard]] Status settle_closing(const std::vector<mqtt::TenantRecord>& tenants);
    // Unless the stored record is no longer `from`.
    [[nodiscard]] Status replace(const mqtt::TenantRecord& from,
                                 const mqtt::TenantRecord& to) const;
    [[nodiscard]] Status remove_users(const std::vector<mqtt::TenantRecord>& tenants) const;
    [[nodiscard]] Status remove_records(const std::vector<std::string>& keys) const;
    [[nodiscard]] Status write(const std::vector<std::string>& removed) const;
    void note_waiting(const std::string& tenant, const std::string& why);

    const AdminTarget target_;
    const Log log_;
    // These belong to the work while it is running, and otherwise to the main thread.
    std::map<std::string, Clock::time_point> seen_since_;
    Clock::time_point next_run_;
    Clock::time_point next_warning_;
    PeriodicThread thread_{"tenant-removal", PeriodicThread::Priority::Low};
};

}  // namespace quorate::broker
