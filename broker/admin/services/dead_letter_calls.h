// The methods of the service Connectors that work on dead letters, after their role is checked.
//
// Thread: gRPC's, which wait for the shards. Errors: gRPC's. Bounded: by ChangeWait.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::v1 {
class ConnectorSkipReply;
class ConnectorSkipRequest;
class DeadLetterChangeReply;
class DeadLetterChangeRequest;
class DeadLetterListReply;
class DeadLetterListRequest;
class DeadLetterShowReply;
class DeadLetterShowRequest;
}  // namespace quorate::v1

namespace quorate::broker {

struct DeadLetterCall {
    const AdminTarget& target;
    const grpc::ServerContext& context;
};

[[nodiscard]] grpc::Status list_dead_letters(const DeadLetterCall& call,
                                             const v1::DeadLetterListRequest& request,
                                             v1::DeadLetterListReply& reply);
[[nodiscard]] grpc::Status show_dead_letter(const DeadLetterCall& call,
                                            const v1::DeadLetterShowRequest& request,
                                            v1::DeadLetterShowReply& reply);
[[nodiscard]] grpc::Status redrive_dead_letters(const DeadLetterCall& call,
                                                const v1::DeadLetterChangeRequest& request,
                                                v1::DeadLetterChangeReply& reply,
                                                AdminChange& change);
[[nodiscard]] grpc::Status purge_dead_letters(const DeadLetterCall& call,
                                              const v1::DeadLetterChangeRequest& request,
                                              v1::DeadLetterChangeReply& reply,
                                              AdminChange& change);
[[nodiscard]] grpc::Status skip_head(const DeadLetterCall& call,
                                     const v1::ConnectorSkipRequest& request,
                                     v1::ConnectorSkipReply& reply, AdminChange& change);

}  // namespace quorate::broker
