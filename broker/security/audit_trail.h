// Writes what administrators do, and what this node does itself, to the audit log if one is kept.
//
// Thread: open() the main thread; the rest any.
#pragma once

#include <memory>
#include <string>

#include "broker/admin_types/security.h"
#include "broker/audit/audit_log.h"
#include "broker/config/config.h"

namespace quorate::broker {

class AuditTrail {
  public:
    // Requires: the data directory exists and is locked by this process.
    [[nodiscard]] Status open(const AuditOptions& options, const Log& log);
    // Null: none is kept.
    [[nodiscard]] AuditLog* log() const { return audit_.get(); }

    // What this node itself does.
    void note_act(const char* act, std::string on, std::string result) const;
    // A line for each option that differs, with both values.
    void note_options(const Config& before, const Config& after) const;
    // Requires: log() is not null.
    void note_admin(const AdminAct& act) const;

  private:
    std::unique_ptr<AuditLog> audit_;
};

}  // namespace quorate::broker
