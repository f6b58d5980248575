// This node's part of a sweep: what lies under the prefixes and roots of some tenants, and its
// deletion. See broker/admin/tenants/tenant_sweep.h.
//
// Thread: the inspector's; pages are read on the worker or loop. Errors: as ShardLook. Bounded: a
// step in a shard reads pages for a quarter of a second, or until it has a batch to delete.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "broker/frontend/front_end.h"
#include "cluster/runtime/node_look.h"

namespace quorate::v1 {
class TenantSweepPart;
class TenantSweepQuestion;
}  // namespace quorate::v1

namespace quorate::broker {

// Both answer a TenantSweepPart.
[[nodiscard]] Result<v1::TenantSweepPart> sweep_shard(const cluster::Cluster& cluster,
                                                      const cluster::ShardLook& look,
                                                      const v1::TenantSweepQuestion& question);
// The subscriptions of clean sessions.
// For tenants that are leaving, it finds the listeners and password files that name them instead.
[[nodiscard]] Result<v1::TenantSweepPart> sweep_loops(const std::vector<FrontEnd*>& loops,
                                                      const v1::TenantSweepQuestion& question,
                                                      std::chrono::milliseconds within);

}  // namespace quorate::broker
