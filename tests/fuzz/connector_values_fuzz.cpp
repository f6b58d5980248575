// libFuzzer target: any bytes as a time in each unit, a number and a boolean, and the first line
// as the format of the rest.
// Oracle: the text of a time reads back as that time, to the microsecond; a number gives JSON.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/connector/template/time_reader.h"
#include "broker/connector/template/value_readers.h"
#include "proto/base/json_text.h"
#include "proto/base/text.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate::broker::connector;
    using enum TimeUnit;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    (void)read_boolean(text);
    for (const char point : {'.', ','}) {
        const std::optional<Decimal> number = Decimal::read(text, point);
        if (!number) continue;
        const std::optional<int64_t> whole = number->integer();
        if (!quorate::check_json(number->json(), {}).ok() ||
            (whole && static_cast<double>(*whole) != number->real()))
            std::abort();
    }
    std::string_view rest = text;
    if (const std::string_view format = quorate::take_line(rest); check_time_format(format).ok()) {
        const auto time = read_time_as(rest, format);
        if (time.ok() && read_time(time_text(*time)).value_or(Instant{}).seconds != time->seconds)
            std::abort();
    }
    for (const TimeUnit unit : {Automatic, Seconds, Milliseconds, Microseconds, Nanoseconds}) {
        const std::optional<Instant> time = read_time(text, unit);
        if (!time) continue;
        const Instant expected{time->seconds, time->nanoseconds / 1000 * 1000};
        if (read_time(time_text(*time), unit) != expected) std::abort();
    }
    return 0;
}
