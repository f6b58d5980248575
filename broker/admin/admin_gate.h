// The one wrapper around every admin method. It checks the role of the method's row before the
// method runs, and notes the call afterwards. A method without a row is refused to everybody.
//
// gRPC's interceptors cannot refuse a call, so the gate registers a handler of its own for each
// method, which passes the call on to the generated one. That covers every transport.
//
// Thread: gRPC's. Owner: the AdminServer; it outlives gRPC's server. Errors: see check_role().
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "broker/admin/admin_call.h"
#include "broker/admin/services/call_meter.h"
#include "proto/base/log.h"

namespace quorate::broker {

class AdminGate {
  public:
    // `audit` may be null.
    AdminGate(const AdminAccess& access, std::function<void(const AdminAct&)> audit,
              const Log& log);
    ~AdminGate();
    AdminGate(const AdminGate&) = delete;
    AdminGate& operator=(const AdminGate&) = delete;

    // Once. Requires: no method takes a stream of requests.
    void offer(std::vector<AdminService> services, CallMeter& meter, grpc::ServerBuilder& builder);

    [[nodiscard]] const AdminAccess& access() const { return access_; }
    // Writes it to the log and the audit log.
    void note(const AdminAct& act) const;
    void audit(const AdminAct& act) const {
        if (audit_) audit_(act);
    }

  private:
    const AdminAccess& access_;
    const std::function<void(const AdminAct&)> audit_;
    const Log log_;
    std::vector<std::unique_ptr<grpc::Service>> services_;
};

}  // namespace quorate::broker
