#include <array>

#include <sqlite3.h>

#include "broker/connector/sql/call.h"
#include "broker/connector/template/time_reader.h"
#include "proto/base/ascii.h"

namespace quorate::broker::connector::sqlite {

namespace {

Instant receive_time(const Call& call) {
    const uint64_t us = call.environment.message->received_us;
    return {static_cast<int64_t>(us / 1'000'000), static_cast<uint32_t>(us % 1'000'000 * 1000)};
}

std::optional<Instant> time_argument(const Call& call, std::string_view format = {}) {
    if (call.arguments.empty() || equals_without_case(call.bytes(0), "now"))
        return receive_time(call);
    const Result<Instant> time = read_time_as(call.text(0), format);
    if (time.ok()) return *time;
    call.refuse(0, time.error().message);
    return std::nullopt;
}

Status to_time(const Call& call) {
    const bool formatted = call.arguments.size() > 1;
    if (Status known = formatted ? check_time_format(call.bytes(1)) : Status(); !known.ok())
        return known;
    if (std::optional<Instant> time = time_argument(call, formatted ? call.bytes(1) : "")) {
        time->offset_s = 0;
        return_text(call.context, exact_time_text(*time));
    }
    return {};
}

Status unix_milliseconds(const Call& call) {
    if (const std::optional<Instant> time = time_argument(call))
        sqlite3_result_int64(call.context, time->milliseconds());
    return {};
}

// outline_of() puts it around the time of SQLite's functions. The second argument says what the
// first modifier makes of a number: 's', 'days', 'any', or nothing.
Status sqlite_time(const Call& call) {
    constexpr double kJulian1900 = 2'415'020.5;
    constexpr double kJulian2200 = 2'524'593.5;
    constexpr double kJulian10000 = 5'373'484.5;
    const std::string text = call.text(0);
    const std::optional<Decimal> number = Decimal::read(text);
    if (call.bytes(1) == "s") {
        if (number && read_time(text, TimeUnit::Seconds)) {
            return_number(call.context, number->json());
        } else {
            call.refuse(0, "the value is not a time in seconds, as the modifier 'unixepoch' says");
        }
    } else if (call.bytes(1) == "days") {
        if (number && number->real() >= 0 && number->real() < kJulian10000) {
            return_number(call.context, number->json());
        } else {
            call.refuse(0, "the value is not a Julian day, as the modifier 'julianday' says");
        }
    } else if (number && ((call.bytes(1) == "any" && read_time(text, TimeUnit::Seconds)) ||
                          (number->real() >= kJulian1900 && number->real() < kJulian2200))) {
        return_number(call.context, number->json());
    } else if (equals_without_case(text, "now")) {
        return_text(call.context, text);
    } else {
        // SQLite puts a bare time of day on this date.
        std::optional<Instant> time =
            text.find(':') == 2 ? read_time("2000-01-01 " + text) : std::nullopt;
        if (!time) time = time_argument(call);
        if (time) return_text(call.context, time_text(*time));
    }
    return {};
}

}  // namespace

std::span<const Function> time_functions() {
    static constexpr auto kFunctions = std::to_array<Function>({
        {"received_ms", 0, unix_milliseconds},
        {"tested_time_value", 2, sqlite_time},
        {"tested_to_time", -1, to_time},
        {"tested_unixepoch_ms", 1, unix_milliseconds},
        {"time_value", 2, sqlite_time},
        {"to_time", 1, to_time},
        {"to_time", 2, to_time},
        {"unixepoch_ms", 1, unix_milliseconds},
    });
    return kFunctions;
}

}  // namespace quorate::broker::connector::sqlite
