// Tracks the commands to devices that this shard has accepted and that have not ended, by body ID.
//
// A command is a message in a session's queue, or in the outbox on its way to a clean session. Its
// record here says where to report its outcome. It is in memory, because applying reads no store.
//
// Pure. Thread: the shard's worker. Owner: ShardState. Errors: load() returns Corrupt with the key.
// Spec: G19, R-18.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "cluster/sessions/message_store.h"
#include "cluster/topics/destination.h"

namespace quorate::cluster {

// The end of a command is reported to a receipt topic, to a waiting caller, or to both.
struct ReceiptAudience {
    // This is the encoded message for the receipt topic, or empty if there is no receipt. Its
    // payload is a JSON object that still lacks the outcome and the closing brace.
    std::string receipt{};
    uint64_t ticket = 0;  // the waiting caller's correlation ID; 0 if nobody waits
    ConnectionRef waiter{};

    [[nodiscard]] bool empty() const { return receipt.empty() && ticket == 0; }

    void write(RecordWriter& out) const;
    [[nodiscard]] static ReceiptAudience read(RecordReader& in);
};

class DeviceCommands {
  public:
    struct Open {
        SessionId session;
        ReceiptAudience audience;
    };

    void add(BodyId body, Open command, storage::StateBatch& batch);
    // Returns null if the body does not belong to a command.
    [[nodiscard]] const Open* find(BodyId body) const;
    [[nodiscard]] std::optional<Open> take(BodyId body, storage::StateBatch& batch);

    [[nodiscard]] const std::map<BodyId, Open>& all() const { return open_; }
    [[nodiscard]] uint32_t size(SessionId session) const {
        const auto found = by_session_.find(session);
        return found != by_session_.end() ? found->second : 0;
    }
    [[nodiscard]] bool empty() const { return open_.empty(); }
    [[nodiscard]] uint64_t size() const { return open_.size(); }
    [[nodiscard]] uint64_t memory_bytes() const { return memory_bytes_; }
    [[nodiscard]] uint64_t digest() const;

    // Requires: all references to bodies are restored.
    [[nodiscard]] Status load(const storage::StateStore& store, const MessageStore& bodies);

  private:
    friend class ShardInvariants;
    void insert(BodyId body, Open command);

    std::map<BodyId, Open> open_;
    std::map<SessionId, uint32_t> by_session_;
    uint64_t memory_bytes_ = 0;
};

}  // namespace quorate::cluster
