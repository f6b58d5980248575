// Gives the lines of this node's password files their tombstones ahead of time. A line can vanish
// while no node runs, so the cluster notes its name while it is there: see
// cluster::kRemovedFromFile.
//
// Thread: the main thread, unless a method says otherwise; it writes on a thread of its own. Owner:
// the CredentialStore. Errors: a write that fails is repeated. Bounded: it stops when half of the
// limit of users is taken, so that a large file never keeps anybody from creating a user.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <string_view>

#include "broker/auth/auth_chain.h"
#include "broker/auth/work_pool.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/log.h"

namespace quorate::broker {

class LineTombstones {
  public:
    LineTombstones(cluster::Cluster& cluster, const std::atomic<uint64_t>& memory_limit,
                   const Log& log)
        : cluster_(cluster), memory_limit_(memory_limit), log_(log) {}

    // Several times a second, and after a reload. `chain` may be null.
    void follow(const std::shared_ptr<const AuthChain>& chain);
    void stop();
    // Thread: any.
    [[nodiscard]] bool in_password_file(std::string_view name) const;

  private:
    using Clock = std::chrono::steady_clock;

    // False: it has to be repeated. Thread: its own.
    [[nodiscard]] bool write(const AuthChain& chain);

    cluster::Cluster& cluster_;
    const std::atomic<uint64_t>& memory_limit_;
    const Log log_;
    mutable std::mutex mutex_;
    std::shared_ptr<const AuthChain> chain_;  // guarded by mutex_
    std::atomic<bool> stopped_{false};
    std::atomic<bool> busy_{false};  // while it is set, the next three belong to the own thread
    std::weak_ptr<const AuthChain> written_;  // a change of the cluster's users makes a new chain
    Clock::time_point next_run_;
    bool warned_ = false;
    std::unique_ptr<WorkPool> thread_;  // null: no line has needed it; last: its task uses the rest
};

}  // namespace quorate::broker
