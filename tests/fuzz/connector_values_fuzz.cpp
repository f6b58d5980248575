// libFuzzer target: any bytes as a time in each unit, and as a boolean.
// Oracle: the text of a time reads back as that time, to the microsecond.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/connector/template/value_readers.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate::broker::connector;
    using enum TimeUnit;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    (void)read_boolean(text);
    for (const TimeUnit unit : {Automatic, Seconds, Milliseconds, Microseconds, Nanoseconds}) {
        const std::optional<Instant> time = read_time(text, unit);
        if (!time) continue;
        const Instant expected{time->seconds, time->nanoseconds / 1000 * 1000};
        if (read_time(time_text(*time), unit) != expected) std::abort();
    }
    return 0;
}
