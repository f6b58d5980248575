#include "broker/http/url.h"

#include <algorithm>
#include <memory>

#include <arpa/inet.h>
#include <curl/curl.h>

#include <fmt/format.h>

#include "proto/base/ascii.h"

namespace quorate::broker {
namespace {

// `host` as libcurl gives it: IPv4 in dotted form, IPv6 in brackets. A connection to the
// unspecified address reaches this machine too.
bool is_loopback_host(std::string host) {
    host = lower_case(host);
    if (host.ends_with('.')) host.pop_back();
    if (host == "localhost" || host.ends_with(".localhost")) return true;
    const std::string text =
        host.starts_with('[') ? host.substr(1, host.size() - 2) : "::ffff:" + host;
    in6_addr address{};
    if (::inet_pton(AF_INET6, text.c_str(), &address) != 1) return false;
    if (IN6_IS_ADDR_V4MAPPED(&address))
        return address.s6_addr[12] == 127 || address.s6_addr[12] == 0;
    return IN6_IS_ADDR_LOOPBACK(&address) || IN6_IS_ADDR_UNSPECIFIED(&address);
}

}  // namespace

std::optional<HttpTarget> http_target(const std::string& url) {
    const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), curl_url_cleanup);
    if (!parsed ||
        curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), CURLU_DISALLOW_USER) != CURLUE_OK)
        return std::nullopt;
    const auto part = [&parsed](CURLUPart which) {
        char* text = nullptr;
        const CURLUcode got = curl_url_get(parsed.get(), which, &text, CURLU_DEFAULT_PORT);
        std::string out = got == CURLUE_OK ? text : "";
        curl_free(text);
        return out;
    };
    const std::string scheme = part(CURLUPART_SCHEME);
    if (scheme != "http" && scheme != "https") return std::nullopt;
    const std::string host = lower_case(part(CURLUPART_HOST));
    return HttpTarget{scheme == "https", is_loopback_host(host),
                      fmt::format("{}://{}:{}", scheme, host, part(CURLUPART_PORT))};
}

bool is_request_url(const std::string& url) {
    const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), curl_url_cleanup);
    return std::ranges::all_of(url, [](char c) { return c > ' ' && c <= '~' && c != '#'; }) &&
           parsed && curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) == CURLUE_OK;
}

}  // namespace quorate::broker
