// The front-end loops of the node, and their threads.
//
// Thread: the main thread; between start() and close() any thread may call what is const.
#pragma once

#include <memory>
#include <optional>
#include <thread>
#include <vector>

#include "broker/frontend/accept_spread.h"
#include "broker/security/acl_store.h"
#include "broker/server/node_context.h"
#include "broker/server/shortage_watch.h"

namespace quorate::broker {

class LoopGroup {
  public:
    explicit LoopGroup(NodeContext& node) : node_(node) {}

    void open(cluster::Cluster& cluster, const FrontEndOptions& options, const AclStore& acl);
    // Has every loop accept from `group`, before start(). `spread`: see AcceptSpread.
    [[nodiscard]] Status listen(ListenerGroup& group, bool spread);
    // The same for MQTT-SN and QUIC.
    [[nodiscard]] Status listen_udp(ListenerGroup& group, const ListenerConfig& config);
    void start();
    void stop();
    // Destroys them, once the cluster has stopped.
    void close();

    [[nodiscard]] const std::vector<FrontEnd*>& front_ends() const { return front_ends_; }
    // Runs a copy of `work` on each loop, with its FrontEnd.
    template <typename Work>
    void post(const Work& work) const {
        for (FrontEnd* front_end : front_ends_)
            front_end->post([front_end, work] { work(*front_end); });
    }
    // Whether each loop has done all that it was posted within some seconds, and has ended every
    // client whose login no longer holds (G9).
    [[nodiscard]] bool loops_are_through() const;
    // Waits a moment for shards to commit the grants that new rules give to connected clients.
    void await_grants() const;
    [[nodiscard]] std::size_t clients() const;
    // The last turn of a loop that has not turned for limits.loop_stall.
    [[nodiscard]] std::optional<std::chrono::nanoseconds> overdue_turn() const;

  private:
    // One front-end thread.
    struct Loop {
        Loop(LoopId id, const Clock& clock, const EventLoopOptions& options)
            : loop(id, clock, options) {}

        EventLoop loop;
        std::unique_ptr<FrontEnd> front_end;
        std::vector<std::unique_ptr<ConnectionHandler>> gateways;  // of the publish API
        std::thread thread;
    };

    NodeContext& node_;
    AcceptSpread spread_;
    std::vector<std::unique_ptr<Loop>> loops_;
    std::vector<FrontEnd*> front_ends_;  // of loops_
    std::optional<ShortageWatch> shortage_;
};

}  // namespace quorate::broker
