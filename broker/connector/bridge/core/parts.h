// What the two directions of a bridge share.
#pragma once

#include <cstddef>
#include <string>

#include "broker/connector/api/reporter.h"
#include "broker/connector/api/session.h"
#include "broker/connector/bridge/core/mapping.h"
#include "broker/connector/bridge/core/options.h"
#include "proto/mqtt/encoder.h"

namespace quorate::broker::connector::bridge {

struct Parts {
    const Options& options;
    Session& session;
    Reporter& reporter;
    Via via;
    std::string output{};  // for the remote
    uint64_t pings = 0;
    uint64_t pongs = 0;  // also counts the pings of connections that have ended

    // When `pongs` reaches the result, the remote has read all that was written before.
    uint64_t send_ping() {
        mqtt::append_pingreq(output);
        return ++pings;
    }

    void send_ack(mqtt::PacketType type, uint16_t packet_id) {
        const std::size_t at = output.size();
        output.resize(at + mqtt::kShortAckBytesMax);
        output.resize(at + mqtt::write_ack(reinterpret_cast<std::byte*>(output.data() + at),
                                           options.version, type, PacketId(packet_id)));
    }
};

}  // namespace quorate::broker::connector::bridge
