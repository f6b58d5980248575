// Tells the nodes of a cluster that one of them has a login method. An admin token counts on every
// node, so a node without logins must not give one to every local account.
//
// Thread: the main thread; it writes on a thread of its own. Owner: the CredentialStore. Errors:
// a write that fails is repeated.
#pragma once

#include "broker/config/config.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/periodic_thread.h"

namespace quorate::broker {

// Whether this node has a login method, or another one has had one, or that is not known yet.
[[nodiscard]] bool may_have_logins(const Config& config, const cluster::Cluster& cluster);

class LoginMark {
  public:
    explicit LoginMark(cluster::Cluster& cluster) : cluster_(cluster) {}

    // Several times a second.
    void follow(const Config& config);
    // Waits for a write that is under way.
    void stop() { thread_.stop(); }

  private:
    cluster::Cluster& cluster_;
    PeriodicThread thread_{"login-mark", PeriodicThread::Priority::Low};
};

}  // namespace quorate::broker
