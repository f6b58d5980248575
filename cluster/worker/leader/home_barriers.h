// The barriers that owners have sent to the home of an ordered group: see SpreadGate.
//
// A barrier follows the messages before it through the log, the queue and the outbox.
//
// Pure. Thread: the shard's worker. Owner: the SharedLeader, one for each group. Errors: none.
// Bounded: one barrier for each worker of the cluster. Spec: G15, R-13.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/exchange/traffic.h"
#include "cluster/sessions/message_store.h"

namespace quorate::cluster {

class HomeBarriers {
  public:
    static constexpr uint64_t kWaitMs = 500;       // publishers wait as long
    static constexpr uint64_t kBacklogMax = 8192;  // more would not leave in that time

    // Each pair is the oldest that is unfinished, and the next new one.
    struct Progress {
        uint64_t oldest_commit = 0;
        std::pair<MessageNumber, MessageNumber> queue;
        std::pair<BodyId, BodyId> outbox;
    };

    // `next_commit`: the token of the leader's next command.
    void add(const GroupPublish& barrier, uint64_t next_commit, uint64_t now_ms) {
        open_.push_back({barrier.from, barrier.ticket, next_commit, now_ms + kWaitMs});
    }
    [[nodiscard]] bool empty() const { return open_.empty(); }

    // Calls `answer(owner, ticket, passed)` for each that is decided.
    template <typename Answer>
    void advance(const Progress& now, uint64_t now_ms, const Answer& answer) {
        for (Barrier& each : open_) {
            if (!each.committed && now.oldest_commit >= each.next_commit) each.committed = now;
        }
        const bool hopeless = now.queue.second.value() > now.queue.first.value() + kBacklogMax;
        std::erase_if(open_, [&](const Barrier& each) {
            const bool passed = each.committed && now.queue.first >= each.committed->queue.second &&
                                now.outbox.first >= each.committed->outbox.second;
            if (!passed && !hopeless && now_ms < each.deadline_ms) return false;
            answer(each.owner, each.ticket, passed);
            return true;
        });
    }

  private:
    struct Barrier {
        PortRef owner;
        Ticket ticket = 0;
        uint64_t next_commit = 0;
        uint64_t deadline_ms = 0;
        std::optional<Progress> committed{};  // when the messages before it had been applied
    };

    std::vector<Barrier> open_;
};

}  // namespace quorate::cluster
