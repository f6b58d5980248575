// Hands the messages of shared groups to this loop's members, and reports each outcome to the
// group's shard.
//
// Thread: the loop's. Owner: the front-end. Errors: a message that cannot be sent is returned.
#pragma once

#include <vector>

#include "broker/frontend/access_desk.h"

namespace quorate::broker {

class SharedDeliveries {
  public:
    SharedDeliveries(LoopContext& loop, AccessDesk& access) : loop_(loop), access_(access) {}

    void on_shared(const cluster::SharedDelivery& delivery);
    void shared_settled(uint64_t ticket, AckKind kind);
    // Tells groups whose member had no room that it has some again.
    void tell_room();

  private:
    struct NoRoom {
        ClientKey who;
        ShardId shard;
    };

    LoopContext& loop_;
    AccessDesk& access_;
    std::vector<NoRoom> no_room_;
};

}  // namespace quorate::broker
