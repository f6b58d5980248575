// Keeps the dead letters of connectors and declared queues within their limits, without dropping
// one. When they are full and one account has caused most of them, that account's new messages are
// refused. Otherwise the reader waits: the connector's next dead letter is refused, or the queue
// gives its workers nothing.
//
// Nothing is stored. A new leader looks at its groups, and at a connector's next dead letter.
//
// Thread: the shard's worker. Owner: the shard's runner, which calls tick() while active().
// Errors: a failed read counts as no account. Memory: one entry for each full queue. Spec: R-12.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "cluster/shard/shard_state.h"
#include "cluster/worker/flow/source_holds.h"

namespace quorate::cluster {

class DeadLetterGuard {
  public:
    DeadLetterGuard(const ShardLayout& layout, SourceHolds& holds)
        : layout_(layout), holds_(holds) {}

    // Returns whether the connector has to wait with this dead letter.
    [[nodiscard]] bool refuses(const ShardState& state, const KeepDeadLetter& letter,
                               ClusterTime now);
    // A node has found the connector's dead letters above their share of a budget.
    void over_budget(SessionId connector, ClusterTime now);
    // The group's messages or settings have changed. It need not be one of dead letters.
    void touch(const ShardState& state, std::string_view group, ClusterTime now);
    void tick(const ShardState& state, ClusterTime now);
    [[nodiscard]] bool active() const { return !watched_.empty(); }
    void clear() { watched_.clear(); }

  private:
    using Name = std::pair<SessionId, std::string>;  // a connector, or else a group
    struct Size {
        uint64_t messages = 0;
        uint64_t bytes = 0;
    };
    struct Watch {
        Size limit;
        Epoch epoch;  // of the connector's connection that has named `limit`
        ClusterTime over_budget_until;
        uint64_t sampled_at = 0;  // how many letters there were
        uint64_t culprit = 0;     // 0: no account has most of them
        bool waits = false;
        std::optional<TopicHold> hold;
        ClusterTime sent_at;
    };

    // Decides anew, and sends what has changed. Returns false if the letters have room.
    bool review(const ShardState& state, const Name& name, Watch& watch, ClusterTime now);
    [[nodiscard]] static uint64_t find_culprit(const ShardState& state, const Name& name,
                                               bool by_bytes, ClusterTime now);
    void set_hold(const Name& name, Watch& watch, const std::optional<TopicHold>& hold,
                  ClusterTime now);

    ShardLayout layout_;
    SourceHolds& holds_;
    std::map<Name, Watch> watched_;
};

}  // namespace quorate::cluster
