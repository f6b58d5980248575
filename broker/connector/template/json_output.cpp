#include "broker/connector/template/json_output.h"

namespace quorate::broker::connector {

void append_json_string(std::string& out, std::string_view text) {
    constexpr std::string_view kHex = "0123456789abcdef";
    out += '"';
    std::size_t copied = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const auto byte = static_cast<unsigned char>(text[i]);
        if (byte >= 0x20 && byte != '"' && byte != '\\') continue;
        out.append(text.substr(copied, i - copied)) += '\\';
        copied = i + 1;
        if (byte >= 0x20) {
            out += text[i];
        } else if (byte == '\n') {
            out += 'n';
        } else if (byte == '\r') {
            out += 'r';
        } else if (byte == '\t') {
            out += 't';
        } else {
            out.append("u00").append({kHex[byte >> 4U], kHex[byte & 0xFU]});
        }
    }
    out.append(text.substr(copied)) += '"';
}

}  // namespace quorate::broker::connector
