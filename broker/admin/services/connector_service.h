// The service quorate.v1.Connectors.
//
// Thread: gRPC's, which wait for the nodes. Owner: the AdminServer. Errors: gRPC's; an answer names
// the nodes that it lacks. Bounded: a change waits for a minute at most.
#pragma once

#include <memory>

#include "broker/admin/admin_gate.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// Both outlive it.
[[nodiscard]] std::unique_ptr<grpc::Service> make_connector_service(const AdminTarget& target,
                                                                    const AdminGate& gate);

}  // namespace quorate::broker
