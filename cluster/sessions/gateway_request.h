// Defines what the Attach and Detached commands of an MQTT-SN client carry beyond MQTT.
//
// Pure. Thread: any; a value. Errors: read() fails its reader on malformed bytes. Spec: R-11.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "proto/base/bytes.h"

namespace quorate::cluster {

struct GatewayRequest {
    // Attaches only a sleeping session, and changes none of its settings. Excludes the other flags.
    bool wake = false;
    // The session ends when it is detached for any cause but sleep, and when its sleep runs out.
    bool transient = false;
    // An Attach without a will deletes the stored will. Without this flag, that will applies again.
    bool deletes_will = false;

    void write(RecordWriter& out) const {
        out.u8(static_cast<uint8_t>((wake ? 4U : 0U) | (transient ? 1U : 0U) |
                                    (deletes_will ? 2U : 0U)));
    }

    [[nodiscard]] static GatewayRequest read(RecordReader& in) {
        const uint8_t flags = in.u8();
        if (flags > 4) in.fail();
        return {flags == 4, (flags & 1U) != 0, (flags & 2U) != 0};
    }
};

// Holds what a connection leaves for the session's next connection.
struct GatewayFarewell {
    static constexpr std::size_t kNotesBytesMax = 4096;  // part of the stored format

    std::string notes;  // the shard does not read them
    // The connection's event loop keeps a DTLS association, and is notified of the next Attach.
    bool keeps_association = false;

    void write(RecordWriter& out) const {
        out.u8(keeps_association ? 1 : 0);
        out.text(notes);
    }

    [[nodiscard]] static GatewayFarewell read(RecordReader& in) {
        const uint8_t flags = in.u8();
        GatewayFarewell farewell{std::string(in.text()), flags == 1};
        if (flags > 1 || farewell.notes.size() > kNotesBytesMax) in.fail();
        return farewell;
    }
};

}  // namespace quorate::cluster
