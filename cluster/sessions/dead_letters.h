// Holds the dead letters of connectors' sessions: rejected messages that wait for an operator.
//
// They are in the same shard as the session's queue, so that one command can move a message between
// the two. Each letter holds a reference to a stored body, and a redrive passes that reference on.
// Letters are numbered from 1 within a session. Their causes are only in the store, not in memory.
//
// Thread: the shard's worker. Owner: ShardState. Errors: load() and read() return Corrupt with the
// key. Bounded: ShardState enforces the limits. Spec: R-12.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "cluster/sessions/dead_letter_kind.h"
#include "cluster/sessions/message_store.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "proto/mqtt/types.h"

namespace quorate::cluster {

class DeadLetters {
  public:
    struct Letter {
        BodyId body;
        // Holds the message's number in the queue. For a message that was not queued, it holds the
        // number that the queue would have given next when the letter arrived.
        MessageNumber place;
        uint32_t message_bytes = 0;
        uint32_t cause_bytes = 0;
        DeadLetterKind kind = DeadLetterKind::Queued;
        mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
        bool retain = false;

        [[nodiscard]] uint64_t bytes() const { return uint64_t{message_bytes} + cause_bytes; }
    };
    struct Rejection {
        uint64_t at_ms = 0;  // since the Unix epoch
        std::string cause;
    };
    struct Queue {
        uint64_t next = 1;
        uint64_t dropped = 0;  // letters dropped by limits and budgets
        uint64_t bytes = 0;
        std::map<uint64_t, Letter> letters;  // by number
        // Holds the place and number of each letter that is not Partial, in redrive order.
        std::set<std::pair<MessageNumber, uint64_t>> order;

        // Returns the number of that queued message's letter, or 0 if it has none.
        [[nodiscard]] uint64_t letter_of(MessageNumber message) const;
    };

    // Returns null if the session has never had a dead letter.
    [[nodiscard]] const Queue* find(SessionId session) const;
    [[nodiscard]] const std::map<SessionId, Queue>& all() const { return queues_; }
    [[nodiscard]] uint64_t size() const { return size_; }
    [[nodiscard]] static Result<Rejection> read(SessionId session, uint64_t number,
                                                const storage::StateStore& store);

    // Takes over the body reference.
    void add(SessionId session, Letter letter, const Rejection& rejection,
             storage::StateBatch& batch);
    // The caller gets the body reference. Requires: the letter exists.
    [[nodiscard]] Letter take(SessionId session, uint64_t number, storage::StateBatch& batch);
    // Requires: the session has had a letter.
    void count_dropped(SessionId session, uint64_t letters, storage::StateBatch& batch);
    void erase(SessionId session, MessageStore& bodies, storage::StateBatch& batch);

    [[nodiscard]] uint64_t digest() const;
    // Requires: `bodies` is loaded.
    [[nodiscard]] Status load(const storage::StateStore& store, MessageStore& bodies);

  private:
    void insert(Queue& queue, uint64_t number, const Letter& letter);
    [[nodiscard]] bool load_record(std::string_view key, std::string_view value,
                                   MessageStore& bodies);

    std::map<SessionId, Queue> queues_;
    uint64_t size_ = 0;
};

}  // namespace quorate::cluster
