// Keeps the recent connects, refusals and disconnects of a node's clients in memory.
//
// Thread: any. A seeded hash of the client ID selects one of kBuckets, each with its own lock, so
// loops rarely contend. Owner: NodeStatus. Bounded: kBuckets * kEventsPerBucket events, under 6
// MiB, allocated on demand. Only the hash of an ID is stored. A client has at most kEventsPerClient
// events, so a flapping client replaces only its own.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "broker/mqtt/host.h"
#include "broker/net/address.h"

namespace quorate::broker {

class ClientHistory {
  public:
    static constexpr std::size_t kBuckets = 256;
    static constexpr std::size_t kEventsPerBucket = 128;
    static constexpr std::size_t kEventsPerClient = 50;
    static constexpr std::size_t kUserBytesMax = 64;

    enum class Kind : uint8_t { Connect, Refused, Disconnect };
    struct Event {
        std::chrono::milliseconds at{0};  // since the Unix epoch
        CloseCause cause{};               // Unused for a connect.
        PeerAddress peer{};
        Kind kind = Kind::Connect;
        std::string user{};  // Truncated. For a refusal it is the name that the client claimed.
    };

    explicit ClientHistory(uint64_t seed) : seed_(seed) {}

    [[nodiscard]] uint64_t key_of(std::string_view client_id) const;
    void add(uint64_t key, Event event);
    // Returns the client's events, newest first.
    [[nodiscard]] std::vector<Event> events_of(uint64_t key) const;

  private:
    // Tags are stored apart from the events, so that the search for the oldest reads little memory.
    struct Tag {
        uint64_t key = 0;
        uint64_t sequence = 0;
    };
    struct Bucket {
        mutable std::mutex mutex;
        uint64_t sequence = 0;
        std::vector<Tag> tags;
        std::vector<Event> events;  // events[i] belongs to tags[i].
    };

    const uint64_t seed_;
    std::array<Bucket, kBuckets> buckets_;
};

}  // namespace quorate::broker
