#include "proto/base/json_string.h"

#include <nlohmann/json.hpp>

#include "proto/base/hex.h"

namespace quorate {

void append_json_string(std::string& out, std::string_view text, JsonEscapes escapes) {
    const HexCase letters = escapes == JsonEscapes::UpperHex ? HexCase::Upper : HexCase::Lower;
    out += '"';
    std::size_t copied = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const auto byte = static_cast<unsigned char>(text[i]);
        if (byte >= 0x20 && byte != '"' && byte != '\\') continue;
        out.append(text.substr(copied, i - copied)) += '\\';
        copied = i + 1;
        const std::size_t named = std::string_view("\n\r\t").find(text[i]);
        if (byte >= 0x20) {
            out += text[i];
        } else if (escapes == JsonEscapes::Short && named != std::string_view::npos) {
            out += "nrt"[named];
        } else {
            out += "u00";
            append_hex(out, text.substr(i, 1), letters);
        }
    }
    out.append(text.substr(copied)) += '"';
}

std::string json_string(std::string_view text) {
    return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace quorate
