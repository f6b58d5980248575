// Keeps the messages of durable sessions that may not be delivered for now. They stand beside the
// queue, so they take no place in its window. Each keeps the number that it had there, which orders
// them, and gets a new one when it returns.
//
// Thread: the shard's worker. Owner: ShardState, which bounds them by the limits of the queue.
// Errors: load() returns Corrupt with the key. Spec: G9, R-20.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "cluster/sessions/message_store.h"
#include "cluster/sessions/session.h"
#include "cluster/sessions/suspensions.h"

namespace quorate::cluster {

class SuspendedMessages {
  public:
    // Memory of a message without its body's index, and of a topic without its text.
    static constexpr uint64_t kMessageIndexBytes = 144;
    static constexpr uint64_t kTopicIndexBytes = 80;

    // What happens to the messages that are no longer withheld. Part of the stored format.
    enum class Release : uint8_t { None, Restore, Drop };

    using Topics = std::map<std::string, uint64_t, std::less<>>;  // with their numbers of messages
    struct Kept {
        EntryRecord entry;  // Holds a reference to a body.
        Topics::iterator topic;
    };
    struct Progress {
        // Below this number, the queue may still hold messages that belong here.
        MessageNumber unsorted_end;
        Release release = Release::None;
        MessageNumber released_to;  // The release has looked at all messages below.
    };
    struct Backlog {
        Suspensions rights;  // in cluster time
        Progress progress;
        std::map<MessageNumber, Kept> messages;
        Topics topics;
        uint64_t bytes = 0;
        uint64_t index_bytes = 0;
        uint64_t expiring = 0;  // messages with an expiry
    };

    [[nodiscard]] const Backlog* find(SessionId session) const {
        if (all_.empty()) [[likely]]
            return nullptr;
        const auto found = all_.find(session);
        return found == all_.end() ? nullptr : &found->second;
    }
    [[nodiscard]] bool has(SessionId session, MessageNumber number) const {
        const Backlog* backlog = find(session);
        return backlog != nullptr && backlog->messages.contains(number);
    }
    [[nodiscard]] uint64_t messages_of(SessionId session) const {
        const Backlog* backlog = find(session);
        return backlog != nullptr ? backlog->messages.size() : 0;
    }

    // Creates the session's backlog if needed. The functions below require one.
    void set_rights(SessionId session, Suspensions rights, storage::StateBatch& batch);
    void set_progress(SessionId session, const Progress& progress, storage::StateBatch& batch);
    void add(SessionId session, MessageNumber number, EntryRecord entry, std::string_view topic,
             storage::StateBatch& batch);
    // The caller owns the reference to the body. Requires: has().
    [[nodiscard]] EntryRecord take(SessionId session, MessageNumber number,
                                   storage::StateBatch& batch);
    // Requires: it has no messages.
    void erase(SessionId session, storage::StateBatch& batch);

    [[nodiscard]] const std::map<SessionId, Backlog>& all() const { return all_; }
    [[nodiscard]] uint64_t messages() const { return messages_; }
    [[nodiscard]] uint64_t bytes() const { return bytes_; }
    [[nodiscard]] uint64_t index_bytes() const { return index_bytes_; }
    // Names the first counter that disagrees with the messages. Null: none does.
    [[nodiscard]] const char* miscount() const;
    [[nodiscard]] uint64_t digest() const;
    [[nodiscard]] Status load(const storage::StateStore& store, MessageStore& bodies);

  private:
    [[nodiscard]] bool load_record(std::string_view key, std::string_view value,
                                   MessageStore& bodies);
    void insert(Backlog& to, MessageNumber number, EntryRecord entry, std::string_view topic);
    void count(Backlog& of, const Kept& message, bool enters);

    std::map<SessionId, Backlog> all_;
    uint64_t messages_ = 0;
    uint64_t bytes_ = 0;
    uint64_t index_bytes_ = 0;
};

}  // namespace quorate::cluster
