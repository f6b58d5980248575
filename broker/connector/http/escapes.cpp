#include "broker/connector/http/escapes.h"

#include "proto/base/hex.h"

namespace quorate::broker::connector {
namespace {

template <typename Keeps>
void append_percent_encoded(std::string& out, std::string_view bytes, Keeps keeps) {
    for (const char each : bytes) {
        if (keeps(each)) {
            out += each;
        } else {
            out += '%';
            append_hex(out, {&each, 1}, HexCase::Upper);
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

}  // namespace quorate::broker::connector
