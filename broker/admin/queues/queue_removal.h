// Finishes the deletion of declared queues whose definitions have left `meta`.
//
// A missing definition ends a queue only when its shard finds it empty. So messages are discarded
// only by the order that is given here, and a queue that has got one meanwhile is defined again.
//
// Thread: one that may wait. Errors: as a gRPC status for the caller. Spec: G18, R-17.
#pragma once

#include <span>

#include "broker/admin/queues/queue_views.h"

namespace grpc {
class ServerContext;
}

namespace quorate::broker {

[[nodiscard]] grpc::Status finish_queue_removal(const AdminTarget& target,
                                                const grpc::ServerContext& context,
                                                std::span<const cluster::QueueRecord> queues,
                                                bool delete_data);

}  // namespace quorate::broker
