// The service quorate.v1.Messages: test messages, and the search for retained topics.
//
// Thread: gRPC's, which wait for the broker and the leaders of shards. Owner: the AdminServer.
// Errors: gRPC's; a search names the shards that it lacks. Bounded: three test messages at a time.
#pragma once

#include <memory>

#include "broker/admin/admin_gate.h"
#include "broker/admin/admin_target.h"

namespace grpc {
class Service;
}

namespace quorate::broker {

// Both outlive it.
[[nodiscard]] std::unique_ptr<grpc::Service> make_message_service(const AdminTarget& target,
                                                                  const AdminGate& gate);

}  // namespace quorate::broker
