// Defines the details of a connection that only the client's node knows, and that its shard needs
// for client events.
//
// Pure. Thread: any; values. Errors: read() fails its reader on malformed bytes. Spec: G12.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "proto/base/bytes.h"

namespace quorate::cluster {

// The strings are views into the command that carries them. An empty one is `null` in the event.
struct ClientFacts {
    // These are part of the stored format. write() truncates longer strings, so 512 bytes hold all.
    static constexpr std::size_t kNodeBytesMax = 128;
    static constexpr std::size_t kAddressBytesMax = 128;
    static constexpr std::size_t kListenerBytesMax = 240;

    std::string_view node;      // the node's name
    std::string_view address;   // "192.0.2.7:50112"
    std::string_view listener;  // "tls://0.0.0.0:8883"
    uint16_t keep_alive_s = 0;  // the keep-alive that is in force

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

// Says why a connection has ended. The values are part of the stored format: never renumber them.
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
    Refused = 9,  // the connection was refused after its Attach
    Asleep = 10,
    NodeDown = 11,
};

// Returns the `reason` field of a `disconnected` event.
[[nodiscard]] std::string_view disconnect_cause_name(DisconnectCause cause);

}  // namespace quorate::cluster
