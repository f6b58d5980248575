// The leader's part of flow control for one shard (G11). It adds a *hold*, a delay of the
// publisher's acknowledgement, to the answers of publishes that make a long queue longer. It also
// logs what limits have dropped or refused. Nothing is stored: a new leader starts without holds.
//
// Thread: the shard's worker. Owner: the shard's runner, which calls tick() every kTick while
// active(). Errors: none. Memory: one entry for each long queue and each paced QoS 2 publisher.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "cluster/shard/shard_state.h"
#include "proto/base/limit_log.h"
#include "proto/base/queue_pacer.h"

namespace quorate::cluster {

class WorkerServices;

// Both return the name of the option that sets the limit, for the log.
[[nodiscard]] std::string_view option_of(QueueLimit limit);
[[nodiscard]] std::string_view option_of(QueueBudget budget);

class QueueSupervisor {
  public:
    static constexpr std::chrono::milliseconds kTick{250};

    QueueSupervisor(WorkerServices& services, const Log& log, std::chrono::milliseconds delay_max)
        : services_(services), events_(log), log_(log), delay_max_(delay_max) {}

    // Adds holds to the answers in `actions`. Call it before they are sent.
    void applied(const ShardState& state, Actions& actions, ClusterTime time);
    // Returns the hold, in milliseconds, for a publish that a shared group has just taken.
    [[nodiscard]] uint16_t pace_group(std::string_view group, QueuePacer::Sample sample,
                                      ClusterTime time, const QueuePacer::Arrival& arrival);
    // Applies a hold to the publisher's next PUBRECs. Call it when the target of one of that
    // publisher's outbox entries has answered with this hold.
    void pace_publisher(uint64_t publisher, uint16_t hold_ms, ClusterTime time);
    void note(const ShardState& state, const LimitAction& action, ClusterTime time);
    void note_spread(ShardId home, std::string_view group, std::size_t members) const;

    void tick(const ShardState& state, ClusterTime time);
    [[nodiscard]] bool active() const;
    void clear();

    [[nodiscard]] bool watches(SessionId session) const { return sessions_.contains(session); }
    // Returns the present hold for the session's publishers, or 0 if its queue does not pace.
    [[nodiscard]] uint16_t hold_ms(SessionId session) const;
    [[nodiscard]] uint64_t pacing_queues() const;

  private:
    struct Watch {
        Epoch epoch;
        QueuePacer pacer;
        uint16_t hold_ms = 0;
        uint64_t batch = 0;  // the value of batch_ when hold_ms was last computed
        std::chrono::milliseconds observed_at{0};
        std::optional<std::chrono::milliseconds> noticed_at;  // see BacklogNotice
    };
    struct PublisherHold {
        uint16_t hold_ms = 0;
        std::chrono::milliseconds until{0};
    };
    using LimitKey = std::tuple<SessionId, std::string, LimitAction::Kind, QueueLimit>;
    struct Unlogged {
        std::string client;
        uint64_t count = 0;
    };

    // Recomputes the hold. Returns false if the queue no longer needs to be watched.
    bool observe(const ShardState& state, SessionId session, Watch& watch);
    [[nodiscard]] std::string_view pacing_option(const QueuePacer& pacer) const;
    [[nodiscard]] bool budget_pressure() const;
    void write_log(const LimitKey& key, const Unlogged& event);

    WorkerServices& services_;
    Log events_;
    LimitLog log_;
    std::chrono::milliseconds delay_max_;
    std::chrono::milliseconds now_{0};
    uint64_t batch_ = 0;
    std::map<SessionId, Watch> sessions_;
    std::map<std::string, Watch, std::less<>> groups_;
    std::map<uint64_t, PublisherHold> publishers_;
    std::map<LimitKey, Unlogged> unlogged_;  // repeated events, which the next tick logs
};

}  // namespace quorate::cluster
