// The URL of a remote broker. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proto/base/result.h"

namespace quorate::broker::connector::bridge {

struct Endpoint {
    bool tls = false;
    bool websocket = false;
    std::string host;  // an IPv6 address has no brackets
    uint16_t port = 0;
    std::string path;  // of a WebSocket; empty: not given

    [[nodiscard]] std::string authority() const;
    // Without the path, whose query may hold a secret.
    [[nodiscard]] std::string text() const;
};

// Errors do not quote the URL.
[[nodiscard]] Result<Endpoint> parse_endpoint(std::string_view url);

}  // namespace quorate::broker::connector::bridge
