// The section `proxy` of whatever makes HTTP requests.
//
// Thread: any but a loop. Errors: name a file and never quote it.
#pragma once

#include <string>
#include <vector>

#include "broker/connector/api/secrets.h"
#include "broker/connector/definition/section.h"
#include "broker/connector/http/http_sender.h"

namespace quorate::broker::connector {

struct ProxySettings {
    std::string url;  // scheme, host and port; empty: no proxy
    std::string username;
    std::string password_file;
    std::string ca;

    // For errors.
    [[nodiscard]] std::string route_to(const std::string& origin) const {
        return url.empty() ? origin : origin + " through the proxy " + url;
    }
    // Reads the files. The result lasts as long as `mirror`. Adds to `hidden` what no error may
    // quote.
    [[nodiscard]] Result<HttpProxy> prepare(const Secrets& secrets, pem::Mirror& mirror,
                                            std::vector<std::string>& hidden) const;
};

// Reads the key `proxy` of `parent`, which may lack it.
[[nodiscard]] ProxySettings read_proxy_settings(Section& parent);

}  // namespace quorate::broker::connector
