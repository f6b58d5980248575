// The barriers that owners have sent to the home of an ordered group; see SpreadGate.
//
// A barrier passes when the messages before it have gone through the log, the queue and the outbox.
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
    static constexpr uint64_t kWaitMs = 500;  // how long a barrier, and so a publisher, may wait
    static constexpr uint64_t kBacklogMax = 8192;  // a longer queue would not drain in that time

    // Each pair has the number of the oldest unfinished item, and that of the next new one.
    struct Progress {
        uint64_t oldest_commit = 0;
        std::pair<MessageNumber, MessageNumber> queue;
        std::pair<BodyId, BodyId> outbox;
    };

    // `next_commit` is the token that the leader's next command will get.
    void add(const GroupPublish& barrier, uint64_t next_commit, uint64_t now_ms) {
        open_.push_back({barrier.from, barrier.ticket, next_commit, now_ms + kWaitMs});
    }
    [[nodiscard]] bool empty() const { return open_.empty(); }

    // Calls `answer(owner, ticket, passed)` for each barrier that has passed or failed.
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
        std::optional<Progress> committed{};  // as of when the messages before it were applied
    };

    std::vector<Barrier> open_;
};

}  // namespace quorate::cluster
