#include "proto/base/hex.h"

#include <charconv>

#include "proto/base/bytes.h"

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
        const char* end = digits.data() + 2;
        if (std::from_chars(digits.data(), end, byte, 16).ptr != end) return std::nullopt;
        bytes.push_back(static_cast<char>(byte));
    }
    return bytes;
}

}  // namespace quorate
