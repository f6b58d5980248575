// The leader's side of declared queues: it makes the groups of its shard match the definitions in
// `meta`. It compares again after each change and each election, so it stores nothing of its own.
//
// Thread: the shard's worker, but any for QueueDefinitions. Owner: the ShardRunner. Errors: none.
// Spec: G18, R-17.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "cluster/meta/queue_table.h"
#include "cluster/shard/shard_state.h"
#include "proto/base/log.h"

namespace quorate::cluster {

// The definitions that this node has read from `meta`. They are set before the node reports that it
// has a change, so a thread that holds a lease and then reads them sees all made changes.
class QueueDefinitions {
  public:
    struct Known {
        QueueTable::Shared table;    // null: `meta` has not been read yet
        uint64_t cluster = 0;        // see QueueSettings
        uint64_t rules_version = 0;  // changes with the ACL rules

        bool operator==(const Known&) const = default;
    };

    // Returns false if nothing has changed.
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
    // Within this time every node has applied a change of the ACL rules, or has lost its lease.
    static constexpr std::chrono::milliseconds kRulesSettle{4'000};

    QueueReconciler(ShardState::Identity identity, const Log& log)
        : identity_(identity), log_(log) {}

    // Call it when this node begins to lead the shard.
    void start() {
        proposed_.reset();
        followed_ = {};
        deleted_.clear();
        restored_.clear();
    }
    // Proposes a DeclareQueue for each difference. Returns true if the ACL rules have changed since
    // the last call. Requires: `known` was read under a lease, and has a table. `rules` are those
    // that the shard has when the proposals are applied.
    bool follow(const QueueDefinitions::Known& known, const ShardState& state,
                const Propose& propose, ShardRules rules = kShardRules);
    // A missing definition deletes no message, so such a queue ends only when it is empty. While
    // this returns true, follow() has to be called again and again.
    [[nodiscard]] bool awaits_an_end() const { return !deleted_.empty(); }
    [[nodiscard]] bool follows(const QueueDefinitions::Known& known) const {
        return followed_.table == known.table || known.table->all().empty();
    }
    // Returns null unless the group is a declared queue, wherever its home is.
    [[nodiscard]] const JobSettings* jobs_of(std::string_view group) const {
        const std::size_t slash = group.find('/');
        const QueueRecord* const found =
            followed_.table != nullptr ? followed_.table->find(group.substr(0, slash)) : nullptr;
        const bool same = found != nullptr && found->filter == group.substr(slash + 1);
        return same ? &found->settings.jobs : nullptr;
    }
    [[nodiscard]] bool is_undefined(std::string_view group) const {
        return deleted_.contains(group) || restored_.contains(group);
    }

  private:
    using Wanted = std::map<std::string, std::optional<QueueSettings>>;  // unset: no definition
    // The groups of this shard that may differ from `proposed_`: all of them after an election,
    // and otherwise those whose definitions have changed since the last call.
    [[nodiscard]] Wanted wanted_settings(const QueueDefinitions::Known& known,
                                         ShardRules rules) const;
    void end_deleted(const ShardState& state, const Propose& propose);

    ShardState::Identity identity_;
    const Log& log_;
    // The declared queues that the state will hold once this leader's proposals are applied.
    std::optional<std::map<std::string, QueueSettings>> proposed_;
    std::map<std::string, uint32_t, std::less<>> deleted_;  // with the calls since their deletion
    std::set<std::string, std::less<>> restored_;
    QueueDefinitions::Known followed_;  // by `proposed_`, with these rules
    ShardRules followed_rules_ = kShardRules;
    uint64_t rules_version_ = 0;
};

}  // namespace quorate::cluster
