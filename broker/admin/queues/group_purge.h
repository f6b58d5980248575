// Purges or redrives the backlog of a shared group or a declared queue, at its home and in its
// parts. What its members have been given stays, and so does what arrives meanwhile.
//
// Thread: one that may wait. Errors: as a gRPC status for the caller. Bounded: by ChangeWait.
// Spec: G18, R-13.
#pragma once

#include "broker/admin/queues/queue_views.h"

namespace grpc {
class ServerContext;
}

namespace quorate::broker {

[[nodiscard]] grpc::Status purge_group(const AdminTarget& target,
                                       const grpc::ServerContext& context,
                                       const v1::RemoveRequest& request, v1::RemoveReply& reply);

enum class QueueRepair : uint8_t { PurgeJobs, PurgeDead, Redrive };

// Takes what the request selects of all that `survey` has found, and counts it in `reply`.
[[nodiscard]] grpc::Status repair_queue(const AdminTarget& target,
                                        const grpc::ServerContext& context, QueueRepair repair,
                                        const cluster::QueueRecord& record,
                                        const QueueSurvey& survey,
                                        const v1::DeclaredQueueRequest& request,
                                        v1::DeclaredQueueReply& reply);

}  // namespace quorate::broker
