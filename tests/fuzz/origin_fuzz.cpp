// libFuzzer target: any bytes as an origin, and as a flat message that may carry one.
// Oracle: what is accepted is written as the same bytes.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "proto/mqtt/message.h"
#include "proto/mqtt/origin.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate::mqtt;
    std::string_view bytes(reinterpret_cast<const char*>(data), size);
    if (const auto message = decode_message(bytes)) {
        std::string again;
        encode_message(again, *message);
        if (again != bytes) std::abort();
        bytes = message->origin;
    }
    if (const auto origin = decode_origin(bytes)) {
        std::string again;
        encode_origin(again, *origin);
        if (again != bytes) std::abort();
    }
    return 0;
}
