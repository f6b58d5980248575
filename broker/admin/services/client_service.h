// The service quorate.v1.Clients: the search, a client's history, and why it gets a topic or not.
//
// Thread: gRPC's, which wait for the nodes. Owner: the AdminServer. Errors: gRPC's; a reply names
// the nodes and shards that it lacks.
#pragma once

#include <memory>

#include "broker/admin/admin_gate.h"
#include "broker/admin/admin_target.h"

namespace grpc {
class Service;
}

namespace quorate::broker {

// Both outlive it.
[[nodiscard]] std::unique_ptr<grpc::Service> make_client_service(const AdminTarget& target,
                                                                 const AdminGate& gate);

}  // namespace quorate::broker
