// Large messages that several queues of a shard refer to, so that each is read from the store once
// and not once per session. Equal payloads of different shards are held and counted once.
//
// Memory only: a body never changes, and its ID is never used again. Thread: the worker's.
// Owner: WorkerServices. Errors: none. Bounded: in bytes beside the newest, and in time.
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
        mqtt::Message head;  // all but the payload
        SharedBytes payload;
        mqtt::MessageView message;  // of both
        bool used = true;           // since the last expiry
    };

    // `pool` outlives it.
    explicit BodyCache(PayloadPool& pool) : pool_(pool) {}

    // Both results are valid until the next add() or expire(). Null: it is not here.
    [[nodiscard]] const Body* find(const Key& key);
    // Requires: it is not here.
    const Body& add(const Key& key, const mqtt::MessageView& message, uint64_t bytes_max);
    // Drops what has not been used for some seconds.
    void expire(std::chrono::nanoseconds now);
    [[nodiscard]] bool empty() const { return bodies_.empty(); }

  private:
    void drop_oldest();

    PayloadPool& pool_;
    std::list<Body> bodies_;  // the least recently used first
    std::map<Key, std::list<Body>::iterator> by_key_;
    std::map<const std::byte*, uint32_t> payloads_;  // how many bodies have each
    uint64_t bytes_ = 0;
    std::chrono::nanoseconds next_expiry_{0};
};

}  // namespace quorate::cluster
