// The answers to a client's last requests, so that a late copy is answered instead of executed.
//
// Bounded: kEntriesMax entries, each for one retry interval.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "broker/edge/mqttsn/codec.h"
#include "broker/mqtt/limits.h"

namespace quorate::broker::mqttsn {

// Message IDs are compared within one kind.
enum class RequestKind : uint8_t { Qos1, Qos2, Subscription, Registration };

class CompletedRequests {
  public:
    static constexpr std::size_t kEntriesMax = 1024;

    struct Entry {
        LoopTime until{0};
        uint32_t fingerprint = 0;  // tells a copy from a new request with the same ID
        uint16_t message_id = 0;
        uint16_t topic_id = 0;
        RequestKind kind = RequestKind::Qos1;
        Type answer = Type::Puback;
        uint8_t flags = 0;
        ReturnCode code = ReturnCode::Accepted;
    };

    void add(const Entry& entry, LoopTime now);
    // The newest with this ID, or null.
    [[nodiscard]] const Entry* find(RequestKind kind, uint16_t message_id, LoopTime now) const;
    void keep_only(Type answer);

    // When the last entry expires; none: it is empty.
    [[nodiscard]] std::optional<LoopTime> deadline() const;
    void tick(LoopTime now);

  private:
    std::vector<Entry> entries_;  // oldest first
};

}  // namespace quorate::broker::mqttsn
