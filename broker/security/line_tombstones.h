// Gives the lines of this node's password files their tombstones ahead of time. A line can vanish
// while no node runs, so the cluster notes its name while it is there: see
// cluster::LineNote. It also reports the lines that this node has lost.
//
// Thread: the main thread, unless a method says otherwise; it writes on a thread of its own. Owner:
// the CredentialStore. Errors: a write that fails is repeated. Bounded: it stops when half of the
// limit of users is taken, so that a large file never keeps anybody from creating a user.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/auth/auth_chain.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/log.h"
#include "proto/base/periodic_thread.h"

namespace quorate::broker {

class LineTombstones {
  public:
    LineTombstones(cluster::Cluster& cluster, const std::atomic<uint64_t>& memory_limit,
                   const Log& log)
        : cluster_(cluster), memory_limit_(memory_limit), log_(log) {}

    // Several times a second, and after a reload. `chain` may be null.
    void follow(const std::shared_ptr<const AuthChain>& chain);
    void stop() { thread_.stop(); }
    // Whether some node refuses the name. The tombstone of a line that is still where it was
    // refuses nobody, so nobody is told of it. Thread: any.
    [[nodiscard]] bool is_in_force(std::string_view name, std::string_view tombstone) const;

  private:
    using Clock = std::chrono::steady_clock;

    using Notes = std::vector<std::pair<std::string, std::string>>;  // keys and texts

    // These run on its own thread. False: it has to be repeated.
    [[nodiscard]] bool update(const std::shared_ptr<const AuthChain>& chain);
    [[nodiscard]] Notes new_notes(const AuthChain& chain, const cluster::MetaUsers& users,
                                  std::span<const std::string_view> guarded);
    // Adds a note if the tombstone needs another mark or tenant.
    void check_note(const AuthChain& chain, const cluster::UserTable::Entry& tombstone,
                    const std::set<NodeId>& members, Notes& notes) const;
    [[nodiscard]] bool write(const Notes& notes);

    cluster::Cluster& cluster_;
    const std::atomic<uint64_t>& memory_limit_;
    const Log log_;
    mutable std::mutex mutex_;
    std::shared_ptr<const AuthChain> chain_;  // guarded by mutex_
    // The next six belong to the own thread while it is running.
    std::shared_ptr<const AuthChain> written_;  // a change of the cluster's users makes a new chain
    std::set<NodeId> members_;                  // when `written_` was
    std::shared_ptr<const cluster::MetaUsers> users_;  // that needed no note; null: all is read
    Clock::time_point next_run_;
    Clock::time_point next_look_;  // at the members, whose change makes no new chain
    bool warned_ = false;
    PeriodicThread thread_{"tombstones", PeriodicThread::Priority::Low};
};

}  // namespace quorate::broker
