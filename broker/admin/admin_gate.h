// What every method of the administration services passes: who may, and what is noted of it.
//
// Thread: gRPC's. Owner: the AdminServer. Errors: those of AdminAccess::admit, or of the act.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "broker/admin/admin_access.h"
#include "broker/admin/admin_target.h"
#include "broker/admin/services/call_meter.h"
#include "proto/base/log.h"

namespace quorate::broker {

// What an act changes, for the audit log.
struct AdminChange {
    std::string before{};
    std::string after{};
};

// A call, with what its request adds to the row of its method.
struct AdminCall {
    const grpc::ServerContext& context;
    bool dry_run = false;
    std::optional<AdminRole> role{};  // that this request needs
    std::string detail{};             // follows the name of the act
};

class AdminGate {
  public:
    // `audit` may be null.
    AdminGate(const AdminAccess& access, const CallMeter& calls,
              std::function<void(const AdminAct&)> audit, const Log& log)
        : access_(access), calls_(calls), audit_(std::move(audit)), log_(log) {}

    [[nodiscard]] grpc::Status may_look(const grpc::ServerContext& context) const;
    // Requires: he may look.
    [[nodiscard]] AdminTokens::Holder caller(const grpc::ServerContext& context) const;
    // What changes something, or shows secrets: done by those who may, and the log says by whom.
    // `change` is looked at when it is done.
    [[nodiscard]] grpc::Status perform(const AdminCall& call, const std::string& on,
                                       const std::function<grpc::Status()>& act,
                                       const AdminChange& change = {}) const;
    // Writes it to the log and the audit log.
    void note(const AdminAct& act) const;
    [[nodiscard]] bool from_console(const grpc::ServerContext& context) const {
        return access_.browser_of(context).has_value();
    }
    [[nodiscard]] std::string peer_of(const grpc::ServerContext& context) const;

  private:
    const AdminAccess& access_;
    const CallMeter& calls_;
    const std::function<void(const AdminAct&)> audit_;
    const Log log_;
};

}  // namespace quorate::broker
