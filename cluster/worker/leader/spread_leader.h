// What a shard's leader does for one shared group because it may be spread: as its home, or as one
// of its parts. The SharedLeader queues and picks in both as in any group.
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
    // The group as the SharedLeader has it now.
    struct Status {
        const ShardState& state;
        MessageNumber picked;  // of its queue, up to here
        uint64_t consumed = 0;
        uint64_t now_ms = 0;
    };

    // `group` and `dispatcher` outlive it.
    SpreadLeader(ShardId shard, WorkerServices& services, const std::string& group,
                 SharedDispatcher& dispatcher)
        : shard_(shard), services_(services), group_(group), dispatcher_(dispatcher) {}

    // After the dispatcher has been given the members. Null: the shard has no such group.
    void load(const ShardState::GroupView* view);
    [[nodiscard]] GroupRole role() const { return role_; }
    // The part whose members are preferred for a message. `for_part`: its owner chose this shard.
    [[nodiscard]] std::optional<ShardId> part_for(const SharedMessage& message,
                                                  bool for_part) const;

    // Counts a message that a part could take. True: the group is to be spread now.
    [[nodiscard]] bool spreads(uint32_t rate, uint64_t period_ms, const Status& status);
    // How well the members that this shard serves keep up.
    [[nodiscard]] PartLoad observe(const Status& status);
    [[nodiscard]] PartLoad last_load(uint64_t now_ms) const { return monitor_.load(now_ms); }

    // A report at the home, or a request at a part. Answers how many messages are to be returned.
    [[nodiscard]] uint32_t hear(const SharedPresence& presence, const Status& status);
    // Sends reports and requests. True: it is to be called again soon.
    [[nodiscard]] bool work(const Status& status);
    // Messages are on their way to the home, which waits for a report when they have arrived.
    [[nodiscard]] bool returning() const { return returning_.has_value(); }

  private:
    struct Returning {
        MessageNumber first;  // of the queue, when the home asked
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
