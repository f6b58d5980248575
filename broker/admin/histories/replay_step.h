// One call of Histories.HistoryReplay, after its role is checked.
//
// It reads a page, asks the leaders of the target's queues what they have room for, and queues the
// longest prefix that all of them take. So one position says how far a replay has come, also if
// the target has several partitions.
//
// Thread: gRPC's, which waits for the shards. Errors: gRPC's. Bounded: it queues the messages of
// one page at most, and begins nothing more after a second.
#pragma once

#include "broker/admin/admin_target.h"
#include "broker/admin/histories/wait_slots.h"

namespace quorate::v1 {
class HistoryReplayReply;
class HistoryReplayRequest;
}  // namespace quorate::v1

namespace quorate::broker {

struct ReplayCall {
    const AdminTarget& target;
    const grpc::ServerContext& context;
    WaitSlots& waits;
};

[[nodiscard]] grpc::Status replay_step(const ReplayCall& call,
                                       const v1::HistoryReplayRequest& request,
                                       v1::HistoryReplayReply& reply);

}  // namespace quorate::broker
