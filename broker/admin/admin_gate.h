// What every method of the administration services passes: who may, and what is noted of it.
//
// Thread: gRPC's. Owner: the AdminServer. Errors: those of AdminAccess::admit, or of the act.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "broker/admin/admin_access.h"
#include "broker/admin/admin_server.h"
#include "proto/base/log.h"

namespace quorate::broker {

// What an act changes, for the audit log.
struct AdminChange {
    std::string before{};
    std::string after{};
};

class AdminGate {
  public:
    // `audit` may be null.
    AdminGate(const AdminAccess& access, std::function<void(const AdminAct&)> audit, const Log& log)
        : access_(access), audit_(std::move(audit)), log_(log) {}

    [[nodiscard]] grpc::Status may_look(const grpc::ServerContext& context,
                                        AdminRole needed = AdminRole::Read) const;
    // Requires: he may look.
    [[nodiscard]] AdminTokens::Holder caller(const grpc::ServerContext& context) const;
    // What changes something, or shows secrets: done by those who may, and the log says by whom.
    // `change` is looked at when it is done.
    [[nodiscard]] grpc::Status perform(const grpc::ServerContext& context, AdminRole needed,
                                       const std::string& what, const std::string& on,
                                       const std::function<grpc::Status()>& act,
                                       const AdminChange& change = {}) const;
    // Writes it to the log and the audit log.
    void note(const AdminAct& act) const;
    [[nodiscard]] bool from_console(const grpc::ServerContext& context) const {
        return access_.browser_of(context).has_value();
    }

  private:
    [[nodiscard]] std::string peer_of(const grpc::ServerContext& context) const;

    const AdminAccess& access_;
    const std::function<void(const AdminAct&)> audit_;
    const Log log_;
};

// The name of an act in the logs, where nobody may take a dry run for the deed.
[[nodiscard]] inline std::string act_name(const std::string& verb, bool dry_run) {
    return dry_run ? verb + " (dry run)" : verb;
}

}  // namespace quorate::broker
