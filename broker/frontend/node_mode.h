// Holds all behaviour in which the front-end of a standalone node differs from that of a cluster
// node. One of the two implementations is chosen when the event loop gets its port.
//
// Thread: the event loop's. Owner: the front-end.
#pragma once

#include <memory>
#include <vector>

#include "broker/frontend/publish_desk.h"

namespace quorate::broker {

class NodeMode {
  public:
    // Requires: the front-end has its port.
    [[nodiscard]] static std::unique_ptr<NodeMode> make(FrontEnd& front_end);
    virtual ~NodeMode() = default;

    [[nodiscard]] virtual std::unique_ptr<PublishDesk> make_publisher(
        const PublishDesk::Parts& parts) = 0;
    // Returns true if an authenticated client may take a session that an anonymous one created.
    [[nodiscard]] virtual bool adopts_sessions() const = 0;
    // See LoopPort::give_up().
    virtual void give_up(std::vector<uint64_t>&& tokens) = 0;
    // Returns false if a QoS 0 message with this term comes from a deposed leader.
    [[nodiscard]] virtual bool accepts_qos0(ShardId shard, Term term) = 0;
    // Returns true if the commit of the client's acknowledgements can wait for the next tick.
    [[nodiscard]] virtual bool acks_may_wait(Client& client) const = 0;
    // Runs ten times a second.
    virtual void tick() = 0;
    // Refuses or repeats the requests whose answers are overdue. Runs once a second.
    virtual void sweep() = 0;
};

}  // namespace quorate::broker
