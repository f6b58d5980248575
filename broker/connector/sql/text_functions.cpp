#include <algorithm>
#include <array>
#include <cstring>

#include <sqlite3.h>

#include "broker/connector/sql/call.h"
#include "broker/connector/sql/sql_limits.h"
#include "proto/base/ascii.h"
#include "proto/base/base64.h"
#include "proto/base/hex.h"
#include "proto/mqtt/properties.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker::connector::sqlite {
namespace {

Status topic_level_of(const Call& call) {
    const int64_t wanted = sqlite3_value_int64(call.arguments[0]);
    int64_t level = 1;
    for (mqtt::Levels each(call.environment.message->content.topic); !each.done(); each.next()) {
        if (level++ != wanted) continue;
        return_text(call.context, *each);
        break;
    }
    return {};
}

Status user_property_of(const Call& call) {
    const std::string_view name = call.bytes(0);
    for (const mqtt::Property& each :
         mqtt::PropertyView(call.environment.message->content.forward)) {
        if (each.id != mqtt::PropertyId::UserProperty || each.text != name) continue;
        return_text(call.context, each.value);
        break;
    }
    return {};
}

std::string_view device_text(const Call& call, std::size_t at) {
    return call.type(at) == SQLITE_BLOB ? call.bytes(at) : without_framing(call.bytes(at));
}

template <char kFrom, char kTo>
Status change_case(const Call& call) {
    std::string text(device_text(call, 0));
    for (char& c : text) {
        if (c >= kFrom && c < kFrom + 26) c = static_cast<char>(c - kFrom + kTo);
    }
    return_text(call.context, text);
    return {};
}

Status trim_spaces(const Call& call) {
    std::string_view text = device_text(call, 0);
    text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
    return_text(call.context, text.substr(0, text.find_last_not_of(' ') + 1));
    return {};
}

bool begins_character(char byte) {
    return (static_cast<unsigned char>(byte) & 0xC0U) != 0x80U;
}

int64_t characters_in(std::string_view text) {
    return std::ranges::count_if(text, begins_character);
}

Status length_of(const Call& call) {
    const bool blob = call.type(0) == SQLITE_BLOB;
    const std::string_view bytes = call.bytes(0);
    // As substr() does, it takes NUL for the end of a text.
    sqlite3_result_int64(call.context, blob ? static_cast<int64_t>(bytes.size())
                                            : characters_in(bytes.substr(0, bytes.find('\0'))));
    return {};
}

// In linear time, unlike std::string_view::find. Requires: `part` is not empty.
std::size_t find_part(std::string_view text, std::string_view part) {
    if (text.size() < part.size()) return text.npos;
    const void* const found = memmem(text.data(), text.size(), part.data(), part.size());
    if (found == nullptr) return text.npos;
    return static_cast<std::size_t>(static_cast<const char*>(found) - text.data());
}

Status position_in(const Call& call) {
    const bool blobs = call.type(0) == SQLITE_BLOB && call.type(1) == SQLITE_BLOB;
    const std::string_view text = call.bytes(0);
    const std::size_t at = call.bytes(1).empty() ? 0 : find_part(text, call.bytes(1));
    int64_t position = 0;
    if (at != text.npos)
        position = 1 + (blobs ? static_cast<int64_t>(at) : characters_in(text.substr(0, at)));
    sqlite3_result_int64(call.context, position);
    return {};
}

Status replace_parts(const Call& call) {
    std::string_view rest = call.bytes(0);
    const std::string_view part = call.bytes(1);
    const std::string_view replacement = call.bytes(2);
    std::string out;
    while (!part.empty()) {
        const std::size_t at = find_part(rest, part);
        if (at == rest.npos) break;
        out.append(rest.substr(0, at)).append(replacement);
        if (out.size() > kValueBytesMax) return invalid(kValueTooLarge);
        rest.remove_prefix(at + part.size());
    }
    return_text(call.context, out.append(rest));
    return {};
}

std::size_t next_character(std::string_view text, std::size_t at) {
    do {
        ++at;
    } while (at < text.size() && !begins_character(text[at]));
    return at;
}

// Only the latest % is ever tried again, so the work is at most the product of the lengths. The
// answer has no meaning once the budget is exceeded.
bool is_like(std::string_view text, std::string_view pattern, std::optional<char> escape,
             Budget& budget) {
    constexpr std::size_t kTriesPerCheck = 1024;
    std::size_t at = 0;
    std::size_t next = 0;  // in the pattern
    std::size_t retry_at = 0;
    std::size_t retry_next = pattern.npos;
    for (std::size_t tries = 1; at < text.size(); ++tries) {
        if (tries % kTriesPerCheck == 0 && !budget.has_time()) return false;
        const bool escaped = next < pattern.size() && pattern[next] == escape;
        if (escaped) ++next;
        const bool more = next < pattern.size();
        if (more && !escaped && pattern[next] == '%') {
            retry_next = ++next;
            retry_at = at;
        } else if (more && !escaped && pattern[next] == '_') {
            ++next;
            at = next_character(text, at);
        } else if (more && to_lower(pattern[next]) == to_lower(text[at])) {
            ++next;
            ++at;
        } else if (retry_next != pattern.npos) {
            next = retry_next;
            at = retry_at = next_character(text, retry_at);
        } else {
            return false;
        }
    }
    if (escape == '%') return next == pattern.size();
    return pattern.find_first_not_of('%', next) == pattern.npos;
}

// X LIKE P ESCAPE E calls like(P, X, E).
Status match_like(const Call& call) {
    constexpr std::size_t kLikeBytesMax = 128;
    if (call.bytes(0).size() > kLikeBytesMax)
        return invalid("the pattern is longer than the limit of 128 bytes");
    std::optional<char> escape;
    if (call.arguments.size() > 2) {
        if (call.bytes(2).size() != 1) return invalid("ESCAPE takes one ASCII character");
        escape = call.bytes(2).front();
    }
    const bool like = is_like(device_text(call, 1), call.bytes(0), escape, call.environment.budget);
    sqlite3_result_int(call.context, like ? 1 : 0);
    return {};
}

// X REGEXP P calls regexp(P, X).
Status match_regexp(const Call& call) {
    const Result<bool> matches =
        call.environment.patterns.matches(call.bytes(0), device_text(call, 1));
    if (!matches.ok()) return matches.error();
    sqlite3_result_int(call.context, *matches ? 1 : 0);
    return {};
}

Status extract_regexp(const Call& call) {
    const auto found = call.environment.patterns.extract(call.bytes(1), device_text(call, 0));
    if (!found.ok()) return found.error();
    if (found->has_value()) return_bytes(call.context, **found);
    return {};
}

Status from_base64(const Call& call) {
    for (const Base64 form : {Base64::Padded, Base64::Unpadded, Base64::Url}) {
        const std::optional<std::string> bytes = decode_base64(device_text(call, 0), form);
        if (!bytes) continue;
        return_blob(call.context, *bytes);
        return {};
    }
    return invalid("the text is not Base64");
}

Status to_base64(const Call& call) {
    return_text(call.context, encode_base64(call.bytes(0), Base64::Padded));
    return {};
}

Status from_hex(const Call& call) {
    const std::optional<std::string> bytes = decode_hex(device_text(call, 0));
    if (!bytes) return invalid("the text is not pairs of hexadecimal digits");
    return_blob(call.context, *bytes);
    return {};
}

}  // namespace

std::span<const Function> text_functions() {
    static constexpr auto kFunctions = std::to_array<Function>({
        {"from_base64", 1, from_base64},
        {"from_hex", 1, from_hex},
        {"instr", 2, position_in},
        {"length", 1, length_of},
        {"level", 1, topic_level_of},
        {"like", 2, match_like},
        {"like", 3, match_like},
        {"lower", 1, change_case<'A', 'a'>},
        {"printf", -1, print_formatted},
        {"property", 1, user_property_of},
        {"regexp", 2, match_regexp},
        {"regexp_extract", 2, extract_regexp},
        {"replace", 3, replace_parts},
        {"to_base64", 1, to_base64},
        {"trim", 1, trim_spaces},
        {"upper", 1, change_case<'a', 'A'>},
    });
    return kFunctions;
}

}  // namespace quorate::broker::connector::sqlite
