// The work that a shard's leader does for one shared group because it may be spread, as its home or
// as one of its parts. In both roles the SharedLeader queues and picks as in any other group.
//
// Thread: the shard's worker. Owner: the SharedLeader, one for each group. Errors: none; a report
// or request that is lost is followed by another. Spec: R-13.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cluster/exchange/traffic.h"
#include "cluster/sessions/shared_dispatcher.h"
#include "cluster/shard/shard_state.h"
#include "cluster/worker/leader/part_balancer.h"
#include "cluster/worker/leader/part_monitor.h"
#include "cluster/worker/services/worker_services.h"

namespace quorate::cluster {

class SpreadLeader {
  public:
    // The present state of the group in the SharedLeader.
    struct Status {
        const ShardState& state;
        MessageNumber picked;  // the group's queue is picked up to this number
        uint64_t consumed = 0;
        uint64_t now_ms = 0;
    };

    // `group` and `dispatcher` outlive this object.
    SpreadLeader(ShardId shard, WorkerServices& services, const std::string& group,
                 SharedDispatcher& dispatcher)
        : shard_(shard), services_(services), group_(group), dispatcher_(dispatcher) {}

    // Call it after the dispatcher has the members. `view` is null if the shard has no such group.
    void load(const ShardState::GroupView* view);
    [[nodiscard]] GroupRole role() const { return role_; }
    // Returns the part whose members are preferred for a message. `for_part` says that the topic's
    // owner has chosen this shard's part.
    [[nodiscard]] std::optional<ShardId> part_for(const SharedMessage& message,
                                                  bool for_part) const;

    // Counts a message that a part could take. Returns true if the group is to be spread.
    [[nodiscard]] bool spreads(uint32_t rate, uint64_t period_ms, const Status& status);
    // Measures and returns how well the members that this shard serves keep up.
    [[nodiscard]] PartLoad observe(const Status& status);
    [[nodiscard]] PartLoad last_load(uint64_t now_ms) const { return monitor_.load(now_ms); }

    // Handles a part's report at the home, or the home's request at a part. The result is the
    // number of messages that this part is to send back to the home.
    [[nodiscard]] uint32_t hear(const SharedPresence& presence, const Status& status);
    // Sends reports and requests. Returns true if it has to be called again soon.
    [[nodiscard]] bool work(const Status& status);
    // Returns true while messages go back to the home, which waits for a report after them.
    [[nodiscard]] bool returning() const { return returning_.has_value(); }

  private:
    struct Returning {
        MessageNumber first;  // the queue's first message when the home asked
        uint64_t at_ms = 0;
    };

    [[nodiscard]] ShardId home() const { return shard_of_group(group_, services_.layout()); }
    [[nodiscard]] bool has_backlog(const Status& status) const;
    [[nodiscard]] bool outbox_returns(const ShardState& state) const;
    [[nodiscard]] bool report(const Status& status);
    void balance(const Status& status);
    void tell(ShardId to, bool connected, std::optional<uint32_t> messages);

    ShardId shard_;
    WorkerServices& services_;
    const std::string& group_;
    SharedDispatcher& dispatcher_;
    GroupRole role_ = GroupRole::Whole;
    GroupParts parts_;
    SpreadTrigger trigger_;
    PartMonitor monitor_;
    PartBalancer balancer_;
    std::optional<Returning> returning_;
};

}  // namespace quorate::cluster
