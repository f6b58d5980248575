#include "broker/tracing/trace_context.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "proto/base/hex.h"
#include "proto/mqtt/properties.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kTrace = 3;
constexpr std::size_t kTraceDigits = 32;
constexpr std::size_t kSpan = 36;
constexpr std::size_t kSpanDigits = 16;
constexpr std::size_t kFlags = 53;
constexpr std::size_t kSize = 55;
constexpr uint64_t kSampled = 1;
// The specification asks for random bytes at the end of the trace's name.
constexpr std::size_t kRandomDigits = 14;

uint64_t number_of(std::string_view digits) {
    uint64_t out = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), out, 16);
    return out;
}

bool is_zero(std::string_view digits) {
    return digits.find_first_not_of('0') == std::string_view::npos;
}

// Anything else could be any text in somebody's log.
bool is_well_formed(std::string_view value) {
    const bool dashes = value.size() == kSize && value[kTrace - 1] == '-' &&
                        value[kSpan - 1] == '-' && value[kFlags - 1] == '-';
    const bool digits = value.find_first_not_of("0123456789abcdef-") == std::string_view::npos;
    return dashes && digits && std::ranges::count(value, '-') == 3 &&
           !is_zero(value.substr(kTrace, kTraceDigits)) &&
           !is_zero(value.substr(kSpan, kSpanDigits));
}

}  // namespace

std::string_view traceparent(std::string_view properties) {
    for (const mqtt::Property& each : mqtt::PropertyView(properties)) {
        if (each.id != mqtt::PropertyId::UserProperty || each.text != "traceparent") continue;
        return is_well_formed(each.value) ? each.value : std::string_view();
    }
    return {};
}

bool is_sampled(std::string_view traceparent, uint32_t one_in) {
    if ((number_of(traceparent.substr(kFlags)) & kSampled) == 0) return false;
    const std::size_t last = kTrace + kTraceDigits - kRandomDigits;
    return one_in <= 1 || number_of(traceparent.substr(last, kRandomDigits)) % one_in == 0;
}

std::string trace_id(std::string_view traceparent) {
    return decode_hex(traceparent.substr(kTrace, kTraceDigits)).value_or("");
}

std::string span_id(std::string_view traceparent) {
    return decode_hex(traceparent.substr(kSpan, kSpanDigits)).value_or("");
}

std::string new_traceparent(Random& random) {
    // None may be zero.
    return fmt::format("00-{:016x}{:016x}-{:016x}-01", random.next() | 1U, random.next(),
                       random.next() | 1U);
}

}  // namespace quorate::broker
