// Holds the live messages that arrive for durable sessions while these wait for retained messages.
//
// Live messages of a connected session are *held* outside its queue, so that the retained ones get
// the lower numbers. Each live message that was also retained leaves a *mark*, by which the replay
// skips that value. A mark goes when its message is dropped, and all go with the last replay.
//
// Thread: the shard's worker. Owner: ShardState, which bounds what is held. Errors: load() returns
// Corrupt with the key. Spec: R-4; docs/ordering.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "cluster/sessions/message_store.h"
#include "cluster/sessions/session.h"
#include "cluster/topics/replay.h"

namespace quorate::cluster {

class ReplayHolds {
  public:
    struct Held {
        ReplayId after;      // The message waits for all replays up to this one.
        uint64_t topic = 0;  // hash64
        EntryRecord entry;   // Holds a reference to a body.
    };
    struct Mark {
        ReplayId after;        // the session's newest replay when the message came
        uint64_t payload = 0;  // hash64
        BodyId held;           // Set while the message is held.
        MessageNumber number;  // Set once the message is queued.
    };
    struct Hold {
        ClusterTime progress_at;
        std::map<BodyId, Held> held;  // bodies are numbered in order of arrival
        uint64_t bytes = 0;
        std::map<uint64_t, Mark> marks;            // by topic
        std::map<MessageNumber, uint64_t> topics;  // the marked topic of each queued message
    };

    [[nodiscard]] const Hold* find(SessionId session) const;
    // Creates the session's hold if needed. hold(), take_first() and set_mark() require one.
    void note_progress(SessionId session, ClusterTime now, storage::StateBatch& batch);
    void hold(SessionId session, Held message, storage::StateBatch& batch);
    // Requires: a message is held.
    [[nodiscard]] Held take_first(SessionId session, storage::StateBatch& batch);
    void set_mark(SessionId session, uint64_t topic, const std::optional<Mark>& mark,
                  storage::StateBatch& batch);
    // Requires: no message is held.
    void erase(SessionId session, storage::StateBatch& batch);
    // Removes the mark, if any, of a queued message that was dropped. The session needs no hold.
    void dropped(SessionId session, MessageNumber number, storage::StateBatch& batch);

    [[nodiscard]] const std::map<SessionId, Hold>& all() const { return holds_; }
    [[nodiscard]] bool empty() const { return holds_.empty(); }
    [[nodiscard]] uint64_t held() const { return held_; }
    [[nodiscard]] uint64_t marks() const { return marks_; }
    [[nodiscard]] uint64_t digest() const;
    [[nodiscard]] Status load(const storage::StateStore& store, MessageStore& bodies);

  private:
    friend class ShardInvariants;
    [[nodiscard]] bool load_record(std::string_view key, std::string_view value,
                                   MessageStore& bodies);
    void add(Hold& to, Held message);
    void add(Hold& to, uint64_t topic, const Mark& mark);

    std::map<SessionId, Hold> holds_;
    uint64_t held_ = 0;
    uint64_t marks_ = 0;
};

}  // namespace quorate::cluster
