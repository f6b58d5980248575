#include "proto/base/hex.h"

#include "proto/base/bytes.h"
#include "proto/base/number.h"

namespace quorate {

void append_hex(std::string& out, std::string_view bytes, HexCase letters) {
    const char* digits = letters == HexCase::Lower ? "0123456789abcdef" : "0123456789ABCDEF";
    std::size_t at = out.size();
    out.resize(at + 2 * bytes.size());
    for (const char each : bytes) {
        const auto byte = static_cast<unsigned char>(each);
        out[at++] = digits[byte >> 4U];
        out[at++] = digits[byte & 15U];
    }
}

std::string encode_hex(std::string_view bytes) {
    std::string out;
    append_hex(out, bytes);
    return out;
}

std::string encode_hex(std::span<const unsigned char> bytes) {
    return encode_hex(as_text(std::as_bytes(bytes)));
}

std::optional<std::string> decode_hex(std::string_view digits) {
    if (digits.size() % 2 != 0) return std::nullopt;
    std::string bytes;
    for (; !digits.empty(); digits.remove_prefix(2)) {
        unsigned char byte = 0;
        if (!read_number(digits.substr(0, 2), byte, 16)) return std::nullopt;
        bytes.push_back(static_cast<char>(byte));
    }
    return bytes;
}

void append_percent_encoded(std::string& out, std::string_view bytes, bool (*keeps)(char)) {
    for (const char each : bytes) {
        const bool kept = keeps(each);
        out += kept ? each : '%';
        if (!kept) append_hex(out, {&each, 1}, HexCase::Upper);
    }
}

bool is_unreserved(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '.' || c == '_' || c == '~';
}

std::string percent_decoded(std::string_view text) {
    std::string out;
    while (!text.empty()) {
        uint8_t byte = 0;
        const bool escape =
            text.size() >= 3 && text[0] == '%' && read_number(text.substr(1, 2), byte, 16);
        out += escape ? static_cast<char>(byte) : text[0];
        text.remove_prefix(escape ? 3 : 1);
    }
    return out;
}

}  // namespace quorate
