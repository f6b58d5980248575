// Checks URLs with libcurl's parser, so that a check and the request agree on the host.
//
// Thread: any.
#pragma once

#include <optional>
#include <string>

namespace quorate::broker {

struct HttpTarget {
    bool secure = false;
    bool loopback = false;
    std::string origin{};  // scheme, host and port
};

// Returns nothing unless it is an http or https URL without credentials.
[[nodiscard]] std::optional<HttpTarget> http_target(const std::string& url);

// Returns true for a URL of visible ASCII without a fragment.
[[nodiscard]] bool is_request_url(const std::string& url);

}  // namespace quorate::broker
