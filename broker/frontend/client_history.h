// The recent connects, refusals and disconnects of a node's clients, in memory.
//
// Thread: any. Clients are spread over kBuckets by a seeded hash of their ID, each with its own
// lock, so loops rarely meet. Owner: NodeStatus. Bounded: kBuckets * kEventsPerBucket events, under
// 6 MiB, allocated as they come. Only the hash of an ID is stored. A client has kEventsPerClient at
// most, so one that flaps replaces its own events.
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
        CloseCause cause{};               // unless it is a connect
        PeerAddress peer{};
        Kind kind = Kind::Connect;
        std::string user{};  // see cut_text(); of a refusal, the name that was given
    };

    explicit ClientHistory(uint64_t seed) : seed_(seed) {}

    [[nodiscard]] uint64_t key_of(std::string_view client_id) const;
    void add(uint64_t key, Event event);
    // The newest first.
    [[nodiscard]] std::vector<Event> events_of(uint64_t key) const;

  private:
    // Apart from the events, so that the search for the oldest reads little memory.
    struct Tag {
        uint64_t key = 0;
        uint64_t sequence = 0;
    };
    struct Bucket {
        mutable std::mutex mutex;
        uint64_t sequence = 0;
        std::vector<Tag> tags;
        std::vector<Event> events;  // by the position of their tags
    };

    const uint64_t seed_;
    std::array<Bucket, kBuckets> buckets_;
};

}  // namespace quorate::broker
