// An MQTT-SN datagram, or the notes of a session. What decodes is encoded in no more bytes, and
// decodes to the same.
#include <cstddef>
#include <cstdint>
#include <string>

#include "broker/edge/mqttsn/codec.h"
#include "broker/edge/mqttsn/notes.h"
#include "proto/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, std::size_t size) {
    using namespace quorate;
    using namespace quorate::broker::mqttsn;
    if (const auto notes = decode_notes(as_text(std::as_bytes(std::span(data, size))))) {
        const std::string again = encode_notes(*notes);
        ASSERT(again.size() <= size && decode_notes(again) == notes, "notes mean the same");
    }
    const auto message = decode(std::as_bytes(std::span(data, size)));
    if (!message) return 0;
    std::string again;
    encode(*message, again);
    ASSERT(again.size() == encoded_size(*message) && again.size() <= size, "the size is right");
    ASSERT(decode(as_bytes(again)) == message, "the encoding means the same");
    return 0;
}
