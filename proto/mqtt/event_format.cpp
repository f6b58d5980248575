#include "proto/mqtt/event_format.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <utility>

#include "proto/base/hash.h"
#include "proto/base/hex.h"
#include "proto/base/json_string.h"
#include "proto/mqtt/utf8.h"

namespace quorate::mqtt {
namespace {

constexpr std::size_t kUsualEventBytes = 384;
constexpr uint64_t kLastEventTimeMs = 253'402'300'799'999;  // the end of the year 9999

// The UTF-8 sequence that `text` begins with; empty if there is none. Requires: some text.
std::string_view first_character(std::string_view text) {
    const auto lead = static_cast<unsigned char>(text.front());
    if (lead < 0x80) return text.substr(0, 1);
    const std::size_t bytes = lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
    const std::string_view character = text.substr(0, bytes);
    return valid_utf8_payload(character) ? character : std::string_view();
}

bool may_stand_in_event_topic(std::string_view character) {
    if (character.size() != 1) return !character.empty() && !has_control_character(character);
    const char c = character.front();
    return c >= ' ' && c != '\x7F' && c != '%' && c != '/' && c != '+' && c != '#';
}

void append_decimal(std::string& out, uint64_t value, std::size_t digits_min = 1) {
    std::array<char, 20> digits{};
    const char* const end = std::to_chars(digits.begin(), digits.end(), value).ptr;
    const auto size = static_cast<std::size_t>(end - digits.data());
    if (size < digits_min) out.append(digits_min - size, '0');
    out.append(digits.data(), size);
}

// RFC 3339, in UTC and with milliseconds.
void append_event_time(std::string& out, uint64_t wall_ms) {
    constexpr uint64_t kDayMs = 86'400'000;
    wall_ms = std::min(wall_ms, kLastEventTimeMs);
    const std::chrono::days days(static_cast<int32_t>(wall_ms / kDayMs));
    const std::chrono::year_month_day date{std::chrono::sys_days(days)};
    const uint64_t ms = wall_ms % kDayMs;
    const auto part = [&out](uint64_t value, std::size_t digits, char then) {
        append_decimal(out, value, digits);
        out += then;
    };
    part(static_cast<uint64_t>(static_cast<int>(date.year())), 4, '-');
    part(static_cast<unsigned>(date.month()), 2, '-');
    part(static_cast<unsigned>(date.day()), 2, 'T');
    part(ms / 3'600'000, 2, ':');
    part(ms / 60'000 % 60, 2, ':');
    part(ms / 1000 % 60, 2, '.');
    part(ms % 1000, 3, 'Z');
}

}  // namespace

std::string event_topic(std::string_view prefix, std::string_view client_id) {
    const std::size_t bytes_max = prefix.size() + kEventIdBytesMax;
    std::string topic(prefix);
    for (std::string_view rest = client_id; !rest.empty() && topic.size() <= bytes_max;) {
        const std::string_view character = first_character(rest);
        const std::size_t bytes = std::max<std::size_t>(character.size(), 1);
        if (may_stand_in_event_topic(character)) {
            topic += character;
        } else {
            for (std::size_t at = 0; at < bytes; ++at)
                append_hex(topic += '%', rest.substr(at, 1), HexCase::Upper);
        }
        rest.remove_prefix(bytes);
    }
    if (topic.size() <= bytes_max) return topic;
    topic.assign(prefix).append("%%");
    const uint64_t hash = hash64(client_id);
    for (int shift = 56; shift >= 0; shift -= 8) {
        const auto byte = static_cast<char>(hash >> static_cast<unsigned>(shift));
        append_hex(topic, {&byte, 1}, HexCase::Upper);
    }
    return topic;
}

EventJson::EventJson(std::string_view event, std::string_view client_id, std::string_view user,
                     uint64_t wall_ms) {
    json_.reserve(kUsualEventBytes);
    json_ += R"({"event":)";
    append_string(event);
    begin_member("client_id");
    append_string(client_id);
    text("user", user);
    begin_member("time");
    json_ += '"';
    append_event_time(json_, wall_ms);
    json_ += '"';
}

void EventJson::text(std::string_view key, std::string_view value) {
    begin_member(key);
    if (!value.empty()) return append_string(value);
    json_ += "null";
}

void EventJson::number(std::string_view key, std::optional<uint64_t> value) {
    begin_member(key);
    if (value) return append_decimal(json_, *value);
    json_ += "null";
}

void EventJson::flag(std::string_view key, bool value) {
    begin_member(key);
    json_ += value ? "true" : "false";
}

std::string EventJson::finish() {
    json_ += '}';
    return std::move(json_);
}

void EventJson::begin_member(std::string_view key) {
    json_.append(",\"").append(key).append("\":");
}

// Not json_string(): which bytes it replaces depends on the version of a library.
void EventJson::append_string(std::string_view value) {
    if (valid_utf8_payload(value)) return append_json_string(json_, value);
    std::string repaired;
    while (!value.empty()) {
        const std::string_view character = first_character(value);
        repaired += character.empty() ? std::string_view("\xEF\xBF\xBD") : character;
        value.remove_prefix(std::max<std::size_t>(character.size(), 1));
    }
    append_json_string(json_, repaired);
}

}  // namespace quorate::mqtt
