// The leader's end of delivery: sends queued messages of durable sessions to their connections.
//
// The connection's node pulls: Want{next number, credit, room}. The feed sends `credit` messages
// from `next` on, but never at or beyond `first unacknowledged + Receive Maximum` as committed, so
// that the state machine knows without further commands what may have been sent, and not more
// bytes than the connection's output has room for, but for the last message. It goes on sending as
// entries arrive, within the credit. Where the window counts messages, its committed end alone
// bounds what is sent.
//
// Sessions with a backlog or a large message also take turns within the worker's FeedBudget. A
// large message that several sessions share is read once, and each batch holds its payload once.
//
// Volatile: a new leader starts with none and the loops ask again.
//
// Thread: the shard's worker. Owner: the shard's runner. Errors: send() answers Corrupt with the
// key of a damaged queue entry, which is never sent, or Io. That session then waits where it is
// for retry_reads(). Spec: R-6; MQTT 5 §4.9 (Flow Control).
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/exchange/traffic.h"
#include "cluster/shard/shard_state.h"
#include "cluster/worker/leader/connector_batcher.h"
#include "cluster/worker/services/worker_services.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

class SessionFeed {
  public:
    explicit SessionFeed(WorkerServices& services, ShardId shard = {})
        : services_(services), shard_(shard) {}

    void want(const Want& want);
    // `session` has something new, or its window moved.
    void touch(SessionId session);
    void ended(SessionId session) {
        feeds_.erase(session);
        batchers_.erase(session);
    }
    // The committed window of some session moved: tries those that waited for it.
    void windows_moved();
    void retry_reads();
    void clear();

    [[nodiscard]] std::size_t size() const { return feeds_.size(); }
    [[nodiscard]] bool idle() const {
        return touched_.empty() && at_gate_.empty() && batched_.empty();
    }
    // Some sessions wait for their turn: send() is to be called again after retry_after().
    [[nodiscard]] bool waits() const { return !at_gate_.empty(); }
    [[nodiscard]] std::chrono::milliseconds retry_after() const;
    // When send() is to be called for connectors whose messages wait; see ConnectorBatcher.
    [[nodiscard]] std::optional<ClusterTime> next_batch() const;
    [[nodiscard]] bool batches(const QueueStatus& session, ClusterTime now) const;
    // Sends for all touched sessions; numbers of expired entries are added to `expired`, to be
    // settled by a command instead. Requires: the store holds what was applied.
    struct Expired {
        SessionId session;
        Epoch epoch;
        MessageNumber number;
    };
    [[nodiscard]] Status send(const ShardState& state, ClusterTime leader_now,
                              std::vector<Expired>& expired);

    // Want::window of the session's connection.
    [[nodiscard]] uint16_t window(SessionId session) const {
        const auto found = feeds_.find(session);
        return found == feeds_.end() ? uint16_t{0} : found->second.window;
    }

    // Want::load of the connection with this epoch. One that has not asked yet counts as a worker.
    [[nodiscard]] std::optional<WorkerLoad> load(SessionId session, Epoch epoch) const {
        const auto found = feeds_.find(session);
        if (found == feeds_.end() || found->second.epoch < epoch) return WorkerLoad();
        return found->second.load;
    }

  private:
    struct Feed {
        Epoch epoch;
        MessageNumber next;
        MessageNumber told;  // whatever is below was sent, or is settled and said to be
        uint32_t credit = 0;
        uint64_t sent = 0;     // bytes, as the connection counts them
        uint64_t allowed = 0;  // `sent` may pass it by one message
        bool touched = false;
        bool at_window = false;
        bool at_gate = false;
        MessageNumber expired_to{};  // up to here expired entries were handed to the caller
        uint16_t window = 0;         // see Want
        std::optional<WorkerLoad> load{};
    };
    // Entries of one session in one turn: others get their turn before more of it is read.
    static constexpr uint32_t kPageEntries = 256;
    static constexpr uint64_t kPageBytes = 1U << 20;

    void await_window(SessionId session, Feed& feed);
    // One reading of a session's queue.
    struct Page {
        const QueueStatus& session;
        Feed& feed;
        DeliveryBatch& batch;
        bool refused = false;  // it has to wait for its turn
        // Of the entry at hand, if it is large:
        bool large = false;
        uint64_t body_to_cache = 0;
        const SharedBytes* payload = nullptr;  // from the cache
    };

    // Whether its next message, a large one, is to be read now. If not, it is tried again later.
    [[nodiscard]] bool admit_large(Page& page, ShardState::LargeEntry& entry);
    // Counts the entry as sent.
    void deliver(Page& page, const QueueEntryView& entry);
    // Whether the connector's messages are to wait for their batch.
    [[nodiscard]] bool await_batch(const QueueStatus& session, ClusterTime now);
    // Those that have waited for their turn come first.
    void open_gate();
    void after_page(const Page& page, bool held, bool read);
    [[nodiscard]] Status send_one(const ShardState& state, SessionId id, Feed& feed,
                                  ClusterTime leader_now, std::vector<Expired>& expired);
    [[nodiscard]] Status send_page(const ShardState& state, const QueueStatus& status, Feed& feed,
                                   ClusterTime leader_now, std::vector<Expired>& expired);

    WorkerServices& services_;
    ShardId shard_;
    std::map<SessionId, Feed> feeds_;
    std::vector<SessionId> touched_;
    std::vector<SessionId> at_window_;
    std::vector<SessionId> at_gate_;  // wait for the worker's budget, or for memory
    ClusterTime gate_due_;
    std::set<SessionId> unreadable_;
    std::map<SessionId, ConnectorBatcher> batchers_;  // of connectors
    std::map<SessionId, ClusterTime> batched_;        // whose messages wait, and until when
};

}  // namespace quorate::cluster
