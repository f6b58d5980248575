// A large payload crosses a link once, and the parcels behind it refer to it by number.
//
// Each sending thread numbers the payloads that it sends to a node, and remembers the latest ones.
// Every payload item names the oldest number still in use, so the receiver keeps the same payloads.
// A link keeps the order of a thread's items. If it loses a payload, the parcels that refer to it
// are dropped too. The sender forgets all its payloads when Peers::changes() makes it resend.
//
// Item: u8 kind (8) | u16 the sender's port | u64 number | u64 oldest number in use | payload.
// Errors: see the methods. Spec: R-9.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "cluster/exchange/traffic.h"
#include "proto/base/bytes.h"
#include "proto/base/payload_pool.h"

namespace quorate::cluster {

inline constexpr uint8_t kPayloadItem = 8;

// The payloads that one thread has sent to one node. Thread, Owner: that thread's RemoteOutbound.
class SentPayloads {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::seconds kKeep{5};

    SentPayloads(PortId self, uint64_t bytes_max) : self_(self), bytes_max_(bytes_max) {}

    // Returns the numbers of one parcel's payloads. Calls `post` with an item for each payload that
    // the node lacks.
    [[nodiscard]] std::vector<PayloadNumber> name(std::span<const SharedBytes> payloads, Time now,
                                                  const std::function<void(std::string&&)>& post);
    // Forgets the payloads that were sent up to `time`. Their numbers are not reused.
    void forget_until(Time time);
    [[nodiscard]] bool empty() const { return sent_.empty(); }

  private:
    struct Sent {
        SharedBytes payload;
        Time at{0};
    };
    void forget_oldest();

    PortId self_;
    uint64_t bytes_max_;  // may be exceeded by the payloads of one parcel
    uint64_t bytes_ = 0;
    uint64_t oldest_ = 1;  // the number of sent_.front()
    std::deque<Sent> sent_;
    std::unordered_map<const std::byte*, uint64_t> numbers_;
};

// The payloads that the threads of other nodes have sent. Thread: any. Owner: the Ingress.
class ReceivedPayloads {
  public:
    using Time = std::chrono::nanoseconds;
    // Payloads expire after this time if their sender never withdraws them, because it has gone or
    // sends no further payload.
    static constexpr std::chrono::seconds kKeep = 3 * SentPayloads::kKeep;
    // The limit for one sender, without its newest payload. A correct sender stays far below it.
    static constexpr uint64_t kBytesMax = uint64_t{512} << 20U;

    // Stores the item's payload. Returns false if the item is malformed.
    [[nodiscard]] bool add(Incarnation from, std::string_view item);
    // Looks up `numbers` and fills `payloads`. Returns false if a payload is missing.
    // Requires: both spans have the same size.
    [[nodiscard]] bool resolve(const PortRef& from, std::span<const PayloadNumber> numbers,
                               std::span<SharedBytes> payloads);
    // Frees the payloads of senders that have not used any for kKeep.
    void expire(Time now);
    [[nodiscard]] bool any() const { return any_.load(std::memory_order_relaxed); }

  private:
    struct Sender {
        std::map<uint64_t, SharedBytes> payloads;
        uint64_t bytes = 0;
        bool used = true;  // used since the last check of expire()
        Time used_at{0};
    };

    std::atomic<bool> any_{false};
    std::mutex mutex_;  // guards the rest
    std::map<PortRef, Sender> senders_;
    PayloadPool pool_;  // stores a broadcast once, although workers of several nodes send it
    Time next_look_{0};
};

}  // namespace quorate::cluster
