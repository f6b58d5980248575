// The leader's side of declared queues: it makes the groups of its shard match the definitions in
// `meta`. It compares again after each change and each election, so it keeps no state of its own.
//
// Thread: the shard's worker; QueueDefinitions any. Owner: the ShardRunner. Errors: none.
// Spec: G18, R-17.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include "cluster/meta/queue_table.h"
#include "cluster/shard/shard_state.h"
#include "proto/base/log.h"

namespace quorate::cluster {

// What this node has read from `meta`. It is set before the node reports that it obeys a change, so
// a thread that holds a lease and then reads it has every change that is made.
class QueueDefinitions {
  public:
    struct Known {
        QueueTable::Shared table;    // null: `meta` has not been read yet
        uint64_t cluster = 0;        // see QueueTerms
        uint64_t rules_version = 0;  // changes with the ACL rules

        bool operator==(const Known&) const = default;
    };

    // False: nothing has changed.
    bool set(const Known& known) {
        const std::lock_guard lock(mutex_);
        return std::exchange(known_, known) != known;
    }
    [[nodiscard]] Known get() const {
        const std::lock_guard lock(mutex_);
        return known_;
    }

  private:
    mutable std::mutex mutex_;
    Known known_;
};

class QueueReconciler {
  public:
    using Propose = std::function<void(const DeclareQueue&)>;
    // Every node obeys a change of the ACL rules, or has lost its lease, within this time.
    static constexpr std::chrono::milliseconds kRulesSettle{4'000};

    QueueReconciler(ShardState::Identity identity, const Log& log)
        : identity_(identity), log_(log) {}

    // The shard is led anew.
    void start() { proposed_.reset(); }
    // Requires: `known` was read under a lease, and has a table. True: the ACL rules have changed.
    bool follow(const QueueDefinitions::Known& known, const ShardState& state,
                const Propose& propose);

  private:
    ShardState::Identity identity_;
    const Log& log_;
    // What the state holds once this leader's proposals are applied.
    std::optional<std::map<std::string, QueueTerms>> proposed_;
    uint64_t rules_version_ = 0;
};

}  // namespace quorate::cluster
