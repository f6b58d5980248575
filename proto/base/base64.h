// Base64, decoded strictly: one text for each byte string.
//
// Thread: any; pure functions. Errors: nothing is returned for any other character, a length that
// cannot be, or bits that are left over and not zero. Spec: RFC 4648 §4, §5.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate {

enum class Base64 : uint8_t {
    Padded,    // + and /, with = at the end
    Unpadded,  // + and /
    Url,       // - and _, without =
};

[[nodiscard]] std::optional<std::string> decode_base64(std::string_view text, Base64 form);
[[nodiscard]] std::string encode_base64(std::string_view bytes, Base64 form);

}  // namespace quorate
