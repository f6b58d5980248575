// What only a client's node knows of its connection, for the events that its shard makes. Needs
// Feature::ClientEvents.
//
// Pure. Thread: any; values. Errors: a reader fails on bytes that are no facts. Spec: G12.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "proto/base/bytes.h"

namespace quorate::cluster {

// Views, as in the command that carries them. An empty text is `null` in the event.
struct ClientFacts {
    // Part of the stored format. write() cuts what is longer, so 512 bytes hold all facts.
    static constexpr std::size_t kNodeBytesMax = 128;
    static constexpr std::size_t kAddressBytesMax = 128;
    static constexpr std::size_t kListenerBytesMax = 240;

    std::string_view node;      // its name
    std::string_view address;   // "192.0.2.7:50112"
    std::string_view listener;  // "tls://0.0.0.0:8883"
    uint16_t keep_alive_s = 0;  // as in force

    bool operator==(const ClientFacts&) const = default;

    void write(RecordWriter& out) const {
        out.text(node.substr(0, kNodeBytesMax));
        out.text(address.substr(0, kAddressBytesMax));
        out.text(listener.substr(0, kListenerBytesMax));
        out.u16(keep_alive_s);
    }

    [[nodiscard]] static ClientFacts read(RecordReader& in) {
        const ClientFacts facts{in.text(), in.text(), in.text(), in.u16()};
        if (facts.node.size() > kNodeBytesMax || facts.address.size() > kAddressBytesMax ||
            facts.listener.size() > kListenerBytesMax) {
            in.fail();
        }
        return facts;
    }
};

// Why a connection has ended. Part of the stored format: never renumber.
enum class DisconnectCause : uint8_t {
    Disconnect = 0,  // the client sent DISCONNECT
    ConnectionLost = 1,
    KeepAlive = 2,
    TakenOver = 3,
    ProtocolError = 4,
    NotAuthorized = 5,
    QuotaExceeded = 6,
    Kicked = 7,
    Server = 8,   // stop, drain, overload
    Refused = 9,  // after its Attach
    Asleep = 10,
    NodeDown = 11,
};

// The `reason` of a `disconnected` event.
[[nodiscard]] std::string_view disconnect_cause_name(DisconnectCause cause);

}  // namespace quorate::cluster
