// Counts what the parts of spread groups do, from the parcels that reach the workers of one node.
// It sees a part's answer only if the owner is on the same node.
//
// *Thread*: one. *Owner*: Process.
#pragma once

#include <set>
#include <utility>

#include "cluster/exchange/traffic.h"
#include "tests/sim/whole/counters.h"

namespace quorate::sim::whole {

class PartWatch {
  public:
    PartWatch(Counts& counts, const cluster::ShardLayout& layout)
        : counts_(counts), layout_(layout) {}

    void see(cluster::PortId to, const cluster::WorkerParcel& parcel) {
        for (const cluster::GroupPublish& each : parcel.groups) {
            if (each.for_part && each.ticket != 0 && each.from.local() &&
                each.group.shard != cluster::shard_of_group(each.group.group, layout_)) {
                asked_.emplace(each.from.port, each.ticket);
            }
        }
        for (const cluster::TakenBatch::Taken& each : parcel.taken.taken) {
            if (asked_.erase({to, each.ticket}) > 0)
                ++counts_[each.receivers > 0 ? Count::PartTook : Count::PartRefused];
        }
        for (const cluster::SharedPresence& each : parcel.presence) {
            if (each.member.kind != cluster::DestinationKind::Shard || each.room.value_or(0) == 0)
                continue;
            const Count report = each.connected ? Count::PartLagged : Count::PartStalled;
            const bool to_home = each.shard == cluster::shard_of_group(each.group, layout_);
            ++counts_[to_home ? report : Count::PartAsked];
        }
    }

  private:
    Counts& counts_;
    cluster::ShardLayout layout_;
    std::set<std::pair<cluster::PortId, cluster::Ticket>> asked_;
};

}  // namespace quorate::sim::whole
