// An MQTT-SN datagram. What decodes is encoded in no more bytes, and decodes to the same message.
#include <cstddef>
#include <cstdint>
#include <string>

#include "broker/mqttsn/codec.h"
#include "proto/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, std::size_t size) {
    using namespace quorate;
    using namespace quorate::broker::mqttsn;
    const auto message = decode(std::as_bytes(std::span(data, size)));
    if (!message) return 0;
    std::string again;
    encode(*message, again);
    ASSERT(again.size() == encoded_size(*message) && again.size() <= size, "the size is right");
    ASSERT(decode(as_bytes(again)) == message, "the encoding means the same");
    return 0;
}
