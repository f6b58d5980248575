// libFuzzer target: any bytes as the record of a connector in `meta`.
// Oracle: what is accepted has partitions, and is written as the same bytes.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/connector/runtime/record.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate::broker::connector;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    const auto record = decode_record(bytes);
    if (record && (record->partitions == 0 || encode_record(*record) != bytes)) std::abort();
    return 0;
}
