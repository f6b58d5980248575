// A large payload crosses a link once, and the parcels behind it refer to it by number.
//
// Each sending thread numbers the payloads that it sends to a node and remembers the latest. Every
// payload item names the oldest number that is still in use, so the receiver keeps exactly as much.
// A link keeps the order of a thread's items. If it loses one, a parcel finds its payload missing
// and is dropped like the lost item, and the sender begins anew when it is asked to send again.
//
// Item: u8 kind (8) | u16 the sender's port | u64 number | u64 oldest number in use | payload.
// Needs Feature::SharedPayloads. Errors: see the methods. Spec: R-9.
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

// What one thread has sent to one node. Thread, Owner: that thread's RemoteOutbound.
class SentPayloads {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::seconds kKeep{5};

    SentPayloads(PortId self, uint64_t bytes_max) : self_(self), bytes_max_(bytes_max) {}

    // The numbers for one parcel. `post` gets an item for each payload that the node lacks.
    [[nodiscard]] std::vector<PayloadNumber> name(std::span<const SharedBytes> payloads, Time now,
                                                  const std::function<void(std::string&&)>& post);
    // Forgets what was sent up to then. Numbers go on.
    void forget_until(Time time);
    [[nodiscard]] bool empty() const { return sent_.empty(); }

  private:
    struct Sent {
        SharedBytes payload;
        Time at{0};
    };
    void forget_oldest();

    PortId self_;
    uint64_t bytes_max_;  // passed by the payloads of one parcel at most
    uint64_t bytes_ = 0;
    uint64_t oldest_ = 1;  // the number of the first of sent_
    std::deque<Sent> sent_;
    std::unordered_map<const std::byte*, uint64_t> numbers_;
};

// What the threads of other nodes have sent. Thread: any. Owner: the Ingress.
class ReceivedPayloads {
  public:
    using Time = std::chrono::nanoseconds;
    // For what a sender never withdraws, because it has gone or sends no further payload.
    static constexpr std::chrono::seconds kKeep = 3 * SentPayloads::kKeep;
    // Of one sender, beside its newest payload. Far above what an honest one refers to.
    static constexpr uint64_t kBytesMax = uint64_t{512} << 20U;

    // False: the item is malformed.
    [[nodiscard]] bool add(Incarnation from, std::string_view item);
    // Sets each payload by its number. False: one is missing. Requires: equal sizes.
    [[nodiscard]] bool resolve(const PortRef& from, std::span<const PayloadNumber> numbers,
                               std::span<SharedBytes> payloads);
    // Frees the payloads of senders that have not used any for kKeep.
    void expire(Time now);
    [[nodiscard]] bool any() const { return any_.load(std::memory_order_relaxed); }

  private:
    struct Sender {
        std::map<uint64_t, SharedBytes> payloads;
        uint64_t bytes = 0;
        bool used = true;  // since the last expire()
        Time used_at{0};
    };

    std::atomic<bool> any_{false};
    std::mutex mutex_;  // guards the rest
    std::map<PortRef, Sender> senders_;
    PayloadPool pool_;  // the workers of several nodes send the same broadcast
    Time next_look_{0};
};

}  // namespace quorate::cluster
