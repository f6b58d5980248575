// Adds the tenants of one request of an apply to its stage. A pruned tenant is staged as being
// removed, so the TenantRemover deletes it after the switch.
//
// Thread: the call's, which waits for the shards. Errors: statuses for the caller.
#pragma once

#include <functional>

#include <quorate/v1/apply.pb.h>

#include "broker/admin/apply/stage_builder.h"

namespace quorate::broker {

// `go_on` is false once the caller no longer waits.
[[nodiscard]] grpc::Status stage_tenants(const AdminTarget& target,
                                         const v1::ApplyStageRequest& request,
                                         StageBuilder& builder, v1::ApplyReply& reply,
                                         const std::function<bool()>& go_on);

}  // namespace quorate::broker
