// libFuzzer target: any bytes as a duration on quoratectl's command line.
// Oracle: refused, or at least a second; its rounded text then reads back as more than half of it.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/ctl/durations.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate::ctl;
    const auto seconds = parse_seconds(std::string_view(reinterpret_cast<const char*>(data), size));
    if (!seconds) return 0;
    const auto rounded = parse_seconds(rounded_duration(*seconds));
    if (!rounded || *rounded > *seconds || *rounded <= *seconds / 2) std::abort();
    return 0;
}
