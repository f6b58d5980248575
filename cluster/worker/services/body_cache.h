// Caches large messages that several queues of a shard refer to, so that each is read from the
// store once and not once per session. Equal payloads of different shards are held only once.
//
// An entry cannot become stale: a body never changes, and its ID is never used again.
// Thread: the worker's. Owner: WorkerServices. Errors: none. Bounded: by a number of bytes, which
// only the newest body may exceed, and by expire().
#pragma once

#include <chrono>
#include <cstdint>
#include <list>
#include <map>
#include <utility>

#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/payload_pool.h"
#include "proto/mqtt/message.h"

namespace quorate::cluster {

class BodyCache {
  public:
    using Key = std::pair<ShardId, uint64_t>;  // see ShardState::LargeEntry::body
    struct Body {
        Key key;
        mqtt::Message head;  // the message without its payload
        SharedBytes payload;
        mqtt::MessageView message;  // a view of `head` and `payload` together
        bool used = true;           // set if it was used since the last expiry
    };

    // `pool` outlives this object.
    explicit BodyCache(PayloadPool& pool) : pool_(pool) {}

    // Returns null if the body is not cached. The results of find() and add() are valid until the
    // next add() or expire().
    [[nodiscard]] const Body* find(const Key& key);
    // Requires: `key` is not cached.
    const Body& add(const Key& key, const mqtt::MessageView& message, uint64_t bytes_max);
    // Drops what has not been used for some seconds.
    void expire(std::chrono::nanoseconds now);
    [[nodiscard]] bool empty() const { return bodies_.empty(); }

  private:
    void drop_oldest();

    PayloadPool& pool_;
    std::list<Body> bodies_;  // the least recently used first
    std::map<Key, std::list<Body>::iterator> by_key_;
    std::map<const std::byte*, uint32_t> payloads_;  // how many bodies share each payload
    uint64_t bytes_ = 0;
    std::chrono::nanoseconds next_expiry_{0};
};

}  // namespace quorate::cluster
