#include "proto/base/base64.h"

namespace quorate {
namespace {

constexpr std::string_view kStandard =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view kUrl =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

std::string_view alphabet(Base64 form) {
    return form == Base64::Url ? kUrl : kStandard;
}

}  // namespace

std::optional<std::string> decode_base64(std::string_view text, Base64 form) {
    if (form == Base64::Padded) {
        if (text.size() % 4 != 0) return std::nullopt;
        for (int i = 0; i < 2 && text.ends_with('='); ++i)
            text.remove_suffix(1);
    }
    if (text.size() % 4 == 1) return std::nullopt;
    std::string bytes;
    bytes.reserve(text.size() / 4 * 3 + 2);
    uint32_t bits = 0;
    unsigned held = 0;
    for (const char c : text) {
        const std::size_t value = alphabet(form).find(c);
        if (value == std::string_view::npos) return std::nullopt;
        bits = (bits << 6U) | static_cast<uint32_t>(value);
        held += 6;
        if (held < 8) continue;
        held -= 8;
        bytes.push_back(static_cast<char>(bits >> held));
        bits &= (1U << held) - 1;
    }
    if (bits != 0) return std::nullopt;
    return bytes;
}

std::string encode_base64(std::string_view bytes, Base64 form) {
    std::string text;
    text.reserve(bytes.size() / 3 * 4 + 4);
    uint32_t bits = 0;
    unsigned held = 0;
    for (const char c : bytes) {
        bits = (bits << 8U) | static_cast<uint8_t>(c);
        held += 8;
        while (held >= 6) {
            held -= 6;
            text.push_back(alphabet(form)[(bits >> held) & 63U]);
        }
        bits &= (1U << held) - 1;
    }
    if (held > 0) text.push_back(alphabet(form)[(bits << (6 - held)) & 63U]);
    while (form == Base64::Padded && text.size() % 4 != 0)
        text.push_back('=');
    return text;
}

}  // namespace quorate
