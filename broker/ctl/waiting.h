// Waiting for a cluster: until an order is carried out, or until it is as somebody wants it.
//
// Asks again and again; that a node does not answer meanwhile is part of what is waited for.
//
// Thread: main, which it blocks. Owner: run(). Errors: Unavailable when the time is over, with what
// is still missing.
#pragma once

#include <chrono>

#include "broker/ctl/admin_client.h"

namespace quorate::ctl {

class Waiting {
  public:
    // For `request.timeout` from now on.
    Waiting(AdminClient& client, const Request& request);

    // For the next question.
    [[nodiscard]] std::chrono::milliseconds left() const;
    // The node as it is when the order is carried out; 0 as id: it is not listed any more.
    [[nodiscard]] Answer<NodeView> until_done(const NodeView& from);
    [[nodiscard]] Answer<ClusterView> until_reached();
    // Sleeps a little; false: there is no time left.
    [[nodiscard]] bool again() const;

  private:
    // What a drained node still does for clients; empty: nothing.
    [[nodiscard]] std::string still_serving(const NodeView& node);
    // Who does not run the one that is waited for; empty: nobody.
    [[nodiscard]] std::string other_version();

    AdminClient& client_;
    const Request& request_;
    const std::chrono::steady_clock::time_point deadline_;
};

// Pure. Of a version: the cluster is healthy.
[[nodiscard]] bool reached(const Goal& goal, const ClusterView& cluster);

}  // namespace quorate::ctl
