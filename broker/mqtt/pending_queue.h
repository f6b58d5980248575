// Messages of QoS 1 and 2 for an expiry-0 session whose window is closed: first in, first out.
//
// Records lie one behind the other in chunks, so that a message costs its own bytes and some 30
// more and no allocation of its own. Large payloads, and what its caller shares between many
// queues, are held and not copied. *Thread*: the loop's. *Owner*: Channel, which enforces the
// limits of count and bytes. *Errors*: none; records are written and read here alone.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/mqtt/limits.h"
#include "proto/base/bytes.h"
#include "proto/mqtt/message.h"

namespace quorate::broker {

struct Offer;

class PendingQueue {
  public:
    struct Entry {
        mqtt::MessageView message;  // without expiry; qos and retain as for this client
        uint64_t ticket = 0;
        LoopTime taken_at{};
        std::optional<uint32_t> expiry_s;  // counted from taken_at
        std::vector<uint32_t> subscription_ids;

        // Gives `message` the expiry that remains. False: none does.
        [[nodiscard]] bool age(LoopTime now);
    };

    // `context` outlives the queue, which keeps its `queued` up to date.
    explicit PendingQueue(ChannelContext& context) : context_(context) {}
    ~PendingQueue();
    PendingQueue(const PendingQueue&) = delete;
    PendingQueue& operator=(const PendingQueue&) = delete;

    // How many bytes push() will add.
    [[nodiscard]] static std::size_t cost(const Offer& offer);
    void push(LoopTime now, const Offer& offer);
    // Reads the oldest; `out.message` is valid until pop(). Requires: not empty.
    void front(Entry& out) const;
    // Requires: not empty.
    void pop();
    // Calls `visit` for up to `count` entries, oldest first, until it answers false. The oldest
    // entry has the number popped() + 1. It starts at the first one whose number is `from` or more.
    void read(uint64_t from, std::size_t count,
              const std::function<bool(uint64_t number, Entry& entry)>& visit) const;

    [[nodiscard]] bool empty() const { return count_ == 0; }
    [[nodiscard]] std::size_t size() const { return count_; }
    [[nodiscard]] uint64_t popped() const { return popped_; }
    // Bytes of the messages, shared ones included.
    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    // The same without brief origins.
    [[nodiscard]] std::size_t counted_bytes() const { return bytes_ - uncounted_bytes_; }
    // bytes(), with only its part of shared ones; estimated from a sample.
    [[nodiscard]] std::size_t memory_share() const;
    [[nodiscard]] std::size_t heap_bytes() const;

  private:
    static constexpr std::size_t kChunkBytes = 4096;

    struct Chunk {
        std::string records;          // has room for kChunkBytes or one larger record
        uint64_t records_before = 0;  // that were pushed before its first one
        uint64_t shared_before = 0;   // those of them that are in `shared_`, or were
    };

    ChannelContext& context_;
    std::deque<Chunk> chunks_;
    std::deque<SharedBytes> shared_;  // of the records that say so, in their order
    std::string spare_;               // an emptied chunk, for the next one
    std::size_t head_ = 0;            // of the first record in the first chunk
    std::size_t count_ = 0;
    uint64_t popped_ = 0;
    uint64_t shared_popped_ = 0;
    std::size_t bytes_ = 0;
    std::size_t uncounted_bytes_ = 0;
    std::size_t shared_bytes_ = 0;
};

}  // namespace quorate::broker
