// The service quorate.v1.Histories.
//
// Thread: gRPC's, which wait for the shards. Owner: the AdminServer. Errors: gRPC's. Bounded: a
// call reads one page, or for about a second; see WaitSlots for those that wait.
#pragma once

#include <memory>

#include "broker/admin/admin_gate.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// Both outlive it.
[[nodiscard]] std::unique_ptr<grpc::Service> make_history_service(const AdminTarget& target,
                                                                  const AdminGate& gate);

}  // namespace quorate::broker
