// One shard for one question of an administrator: read where it is led, and changed by commands in
// its log.
//
// Thread: as NodeLook. Owner: who asks. Errors: NotLeader: nothing was done, ask again or
// elsewhere; NotFound; Unavailable: a change was proposed and may or may not come about.
// Bounded: all calls together wait kWithin for the quorum. Spec, G4.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/group/worker.h"
#include "cluster/worker/leader/shard_runner.h"
#include "proto/base/result.h"

namespace quorate::cluster {

enum class Effect : uint8_t { Real, DryRun };

// Messages.
struct Removal {
    uint64_t removed = 0;
    uint64_t kept = 0;  // in a queue: they may have been sent, or came meanwhile
};

// One step through the retained messages that match a filter.
struct RetainedStep {
    static constexpr std::size_t kTopicsMax = 500;
    static constexpr std::size_t kTopicBytesMax = 256U << 10U;  // of all; the last may exceed it

    std::vector<std::string> topics;
    std::string next;  // empty: that was all
};

class ShardLook {
  public:
    static constexpr std::chrono::seconds kWithin{4};  // less than other nodes wait for an answer

    ShardLook(Worker& worker, ShardRunner& shard)
        : worker_(worker), shard_(shard), deadline_(std::chrono::steady_clock::now() + kWithin) {}

    // Runs `look` on the worker once a quorum has confirmed this leader, so that it sees all that
    // was answered before.
    [[nodiscard]] Status read(const std::function<Status(const ShardRunner&)>& look) const;

    // For who reads many shards: asks the quorum now, so that all answer at the same time.
    void ask_ahead() { ahead_ = confirm(); }
    // Whether that has confirmed this leader by then; read() does not ask again.
    [[nodiscard]] bool confirmed_by(std::chrono::steady_clock::time_point until) const;

    // Returns when it has ended: a connection has let go by then.
    [[nodiscard]] Result<Removal> end_session(std::string_view client_id, Effect effect) const;
    // NotFound unless the session has been away for `away` and still is when the command is
    // applied, and belongs to `owner` if that is given.
    [[nodiscard]] Result<Removal> end_away_session(
        std::string_view client_id, std::chrono::seconds away, Effect effect,
        std::optional<std::string_view> owner = {}) const;
    // Of what waits at the time of the call.
    [[nodiscard]] Result<Removal> purge_queue(std::string_view client_id, Effect effect) const;
    // Takes one step: `removed` are those of this step, and `kept` those that the command would
    // still take. It ignores `command.session`.
    [[nodiscard]] Result<Removal> take_dead_letters(std::string_view client_id,
                                                    TakeDeadLetters command, Effect effect) const;
    // Hides the messages below `before`. NotFound: the client ID has no history of that session.
    [[nodiscard]] Result<Removal> purge_history(std::string_view client_id, SessionId session,
                                                uint64_t before, Effect effect) const;
    // LimitExceeded: nothing was queued, because the queue or the disk has no room.
    [[nodiscard]] Status requeue(const Requeue& command) const;
    // Gives a declared queue these flat messages as new jobs. Requires: they are valid, and the
    // caller has checked the queue's room.
    [[nodiscard]] Status add_jobs(std::string_view group,
                                  std::span<const std::string_view> messages) const;
    // Subscribers are not told.
    [[nodiscard]] Result<Removal> remove_retained(std::string_view topic, Effect effect) const;
    // The same for the first that match after the cursor. Requires: a valid filter.
    [[nodiscard]] Result<RetainedStep> remove_matching(std::string_view filter,
                                                       std::string_view after, Effect effect) const;
    // Ends these sessions and removes these retained messages in one order. It does not wait for
    // connections to let go.
    [[nodiscard]] Status remove_all(std::span<const std::string> client_ids,
                                    std::span<const std::string> topics) const;
    // Answers how many messages it has purged or redriven.
    [[nodiscard]] Result<uint64_t> commit(std::span<const CommandBody> bodies) const;
    [[nodiscard]] Result<uint64_t> commit(const CommandBody& body) const {
        return commit(std::span(&body, 1));
    }

  private:
    // Not valid: the shard is not led here.
    [[nodiscard]] std::shared_future<bool> confirm() const;
    [[nodiscard]] Status on_leader(const std::function<Status()>& work) const;

    Worker& worker_;
    ShardRunner& shard_;
    const std::chrono::steady_clock::time_point deadline_;
    std::shared_future<bool> ahead_;
};

// 0: it is connected, or the time is not known.
[[nodiscard]] std::chrono::seconds time_away(const SessionView& session, ClusterTime now);

// NotFound, with a text for people.
[[nodiscard]] Result<SessionView> find_session(const ShardState& state, std::string_view client_id);
// The same, also of one that has no queue here.
[[nodiscard]] Result<SessionView> find_durable(const ShardState& state, std::string_view client_id);
[[nodiscard]] Status find_retained(const ShardRunner& shard, std::string_view topic,
                                   const std::function<void(const RetainedView&)>& visit);

}  // namespace quorate::cluster
