// The service quorate.v1.Apply.
//
// Thread: gRPC's, which wait for `meta`. Owner: the AdminServer. Errors: gRPC's. It keeps nothing
// between calls: the stage is in `meta`, and the caller has its description.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::broker {

// `target` outlives it.
[[nodiscard]] AdminService make_apply_service(const AdminTarget& target, const Log& log);

}  // namespace quorate::broker
