#include "broker/connector/bridge/transport/endpoint.h"

#include <algorithm>
#include <array>

#include "proto/base/number.h"

namespace quorate::broker::connector::bridge {
namespace {

struct Scheme {
    std::string_view prefix;
    bool tls;
    bool websocket;
    uint16_t port;
};
constexpr auto kSchemes = std::to_array<Scheme>({{"tcp://", false, false, 1883},
                                                 {"tls://", true, false, 8883},
                                                 {"ws://", false, true, 80},
                                                 {"wss://", true, true, 443},
                                                 {"mqtt://", false, false, 1883},
                                                 {"mqtts://", true, false, 8883}});

Error bad_url(const char* cause) {
    return {ErrorCode::InvalidArgument, cause};
}

}  // namespace

std::string Endpoint::authority() const {
    std::string out = host;
    if (host.find(':') != std::string::npos) out = std::string("[").append(host).append("]");
    return out.append(":").append(std::to_string(port));
}

std::string Endpoint::text() const {
    const Scheme& scheme = kSchemes.at((websocket ? 2U : 0U) + (tls ? 1U : 0U));
    return std::string(scheme.prefix).append(authority());
}

Result<Endpoint> parse_endpoint(std::string_view url) {
    constexpr std::string_view kHostCharacters =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:%";
    const auto* const scheme =
        std::ranges::find_if(kSchemes, [&](const Scheme& s) { return url.starts_with(s.prefix); });
    if (scheme == kSchemes.end())
        return bad_url("url must begin with tcp://, tls://, ws:// or wss://");
    url.remove_prefix(scheme->prefix.size());
    if (url.substr(0, url.find('/')).find('@') != std::string_view::npos)
        return bad_url("url must not hold a user or password; use user and password_file");
    Endpoint out{scheme->tls, scheme->websocket, {}, scheme->port, {}};
    out.path = url.substr(std::min(url.find('/'), url.size()));
    url.remove_suffix(out.path.size());
    if (!out.websocket && !out.path.empty()) return bad_url("only a WebSocket url has a path");
    if (!std::ranges::all_of(out.path, [](char c) { return c > ' ' && c <= '~'; }))
        return bad_url("the path of url must be URL-encoded");
    const bool brackets = url.starts_with('[') && url.find(']') != std::string_view::npos;
    out.host = brackets ? url.substr(1, url.find(']') - 1) : url.substr(0, url.find(':'));
    url.remove_prefix(out.host.size() + (brackets ? 2 : 0));
    if (out.host.empty() || out.host.size() > 253 ||
        out.host.find_first_not_of(kHostCharacters) != std::string::npos)
        return bad_url("url needs a host name or an address, such as tcp://broker:1883");
    if (url.empty()) return out;
    if (url[0] != ':' || !read_number(url.substr(1), out.port) || out.port == 0)
        return bad_url("the port of url must be between 1 and 65535");
    return out;
}

}  // namespace quorate::broker::connector::bridge
