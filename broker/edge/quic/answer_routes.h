// Which stream each MQTT request came on, until it is answered.
//
// Clients look for PUBACK, PUBREC, PUBCOMP, SUBACK, UNSUBACK and PINGRESP on the stream of their
// request. The channel answers each request once, or ends the connection.
//
// Thread: one loop. Bounded: kRoutesMax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "proto/mqtt/decoder.h"

namespace quorate::broker::quic {

class AnswerRoutes {
  public:
    // A client that keeps the protocol has no more requests open than there are Packet Identifiers.
    static constexpr std::size_t kRoutesMax = 65'536;

    // False: the packet gets no answer, or there is no room.
    [[nodiscard]] bool add(const mqtt::Frame& request, int64_t stream);
    // For the start of a packet to the client. None: it answers nothing that was added.
    [[nodiscard]] std::optional<int64_t> take(ByteView packet);

    [[nodiscard]] std::size_t memory_bytes() const { return waiting_.size() * kRouteBytes; }

  private:
    static constexpr std::size_t kRouteBytes = 64;

    // How many requests wait, by the answer's type and Packet Identifier, and the stream.
    std::map<std::pair<uint32_t, int64_t>, std::size_t> waiting_;
};

}  // namespace quorate::broker::quic
