#include "broker/connector/http/escapes.h"

#include <openssl/evp.h>

namespace quorate::broker::connector {
namespace {

void append_hex_byte(std::string& out, std::string_view prefix, char byte) {
    constexpr std::string_view kDigits = "0123456789ABCDEF";
    out += prefix;
    out += kDigits[static_cast<unsigned char>(byte) / 16U];
    out += kDigits[static_cast<unsigned char>(byte) % 16U];
}

template <typename Keeps>
void append_percent_encoded(std::string& out, std::string_view bytes, Keeps keeps) {
    for (const char each : bytes) {
        if (keeps(each)) {
            out += each;
        } else {
            append_hex_byte(out, "%", each);
        }
    }
}

}  // namespace

void append_url_escaped(std::string& out, std::string_view bytes) {
    append_percent_encoded(out, bytes, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '-' || c == '.' || c == '_' || c == '~';
    });
}

void append_header_escaped(std::string& out, std::string_view bytes) {
    append_percent_encoded(out, bytes, [](char c) {
        return c > ' ' && c <= '~' && c != '%' && c != '"' && c != ',' && c != ';' && c != '\\';
    });
}

void append_json_quoted(std::string& out, std::string_view text) {
    out += '"';
    for (const char each : text) {
        if (static_cast<unsigned char>(each) < ' ') {
            append_hex_byte(out, "\\u00", each);
            continue;
        }
        if (each == '"' || each == '\\') out += '\\';
        out += each;
    }
    out += '"';
}

void append_padded_base64(std::string& out, std::string_view bytes) {
    const std::size_t start = out.size();
    out.resize(start + (bytes.size() + 2) / 3 * 4 + 1);  // OpenSSL adds a NUL
    EVP_EncodeBlock(reinterpret_cast<unsigned char*>(&out[start]),
                    reinterpret_cast<const unsigned char*>(bytes.data()),
                    static_cast<int>(bytes.size()));
    out.pop_back();
}

}  // namespace quorate::broker::connector
