// The service quorate.v1.Tenants.
//
// Thread: gRPC's, which wait for `meta` and the shards. Owner: the AdminServer. Errors: gRPC's.
#pragma once

#include <memory>

#include "broker/admin/admin_gate.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// Both outlive it.
[[nodiscard]] std::unique_ptr<grpc::Service> make_tenant_service(const AdminTarget& target,
                                                                 const AdminGate& gate);

}  // namespace quorate::broker
