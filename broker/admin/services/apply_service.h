// The service quorate.v1.Apply.
//
// Thread: gRPC's, which wait for `meta`. Owner: the AdminServer. Errors: gRPC's. It keeps nothing
// between calls: the stage is in `meta`, and the caller has its description.
#pragma once

#include <memory>

#include "broker/admin/admin_gate.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// The first two outlive it.
[[nodiscard]] std::unique_ptr<grpc::Service> make_apply_service(const AdminTarget& target,
                                                                const AdminGate& gate,
                                                                const Log& log);

}  // namespace quorate::broker
