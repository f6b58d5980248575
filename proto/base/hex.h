// Bytes as two hexadecimal digits each, and percent-encoding.
//
// Thread: any; pure functions. Spec: RFC 4648 §8, RFC 3986 §2.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace quorate {

enum class HexCase : uint8_t { Lower, Upper };

void append_hex(std::string& out, std::string_view bytes, HexCase letters = HexCase::Lower);
// In lower case.
[[nodiscard]] std::string encode_hex(std::string_view bytes);
[[nodiscard]] std::string encode_hex(std::span<const unsigned char> bytes);
// Takes either case. Nothing: another character, or an odd number of digits.
[[nodiscard]] std::optional<std::string> decode_hex(std::string_view digits);

// Whether a URL may have the character as it is.
[[nodiscard]] bool is_unreserved(char c);
void append_percent_encoded(std::string& out, std::string_view bytes,
                            bool (*keeps)(char) = is_unreserved);
// A % without two hexadecimal digits stands for itself.
[[nodiscard]] std::string percent_decoded(std::string_view text);

}  // namespace quorate
