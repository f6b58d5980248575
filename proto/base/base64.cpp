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
    const char* digits = alphabet(form).data();
    std::string text((bytes.size() + 2) / 3 * 4, '\0');
    char* to = text.data();
    for (std::size_t at = 0; at < bytes.size(); at += 3) {
        uint32_t bits = 0;
        for (std::size_t i = at; i < at + 3; ++i)
            bits = (bits << 8U) | (i < bytes.size() ? static_cast<uint8_t>(bytes[i]) : 0U);
        for (const unsigned shift : {18U, 12U, 6U, 0U})
            *to++ = digits[(bits >> shift) & 63U];
    }
    const std::size_t padded = text.size();
    text.resize((bytes.size() * 4 + 2) / 3);
    if (form == Base64::Padded) text.resize(padded, '=');
    return text;
}

}  // namespace quorate
