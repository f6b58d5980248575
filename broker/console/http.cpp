#include "broker/console/http.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "broker/console/json_text.h"

namespace quorate::broker::console {
namespace {

// With the policy no-referrer, browsers may send `Origin: null` to the page's own server.
constexpr std::string_view kSecurityHeaders =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
    "connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'\r\n"
    "X-Content-Type-Options: nosniff\r\n"
    "Referrer-Policy: same-origin\r\n"
    "Cross-Origin-Opener-Policy: same-origin\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n";

constexpr auto kReadHeaders = std::to_array<std::pair<const char*, std::string Request::*>>(
    {{"Host", &Request::host},
     {"Origin", &Request::origin},
     {"Content-Type", &Request::content_type},
     {"Cookie", &Request::cookie},
     {"X-CSRF-Token", &Request::csrf},
     {"Authorization", &Request::authorization},
     {"Sec-Fetch-Site", &Request::fetch_site},
     {"X-Requested-With", &Request::requested_with},
     {"If-None-Match", &Request::if_none_match}});

std::string head_lines(const Response& response, bool keep_alive) {
    return fmt::format(
        "HTTP/1.1 {} {}\r\n{}Content-Type: {}\r\nCache-Control: {}\r\nConnection: {}\r\n{}",
        response.status, http_reason_phrase(response.status), kSecurityHeaders, response.type,
        response.cache_control, keep_alive ? "keep-alive" : "close", response.headers);
}

}  // namespace

bool RequestReader::append(std::string_view bytes) {
    const std::size_t held = parser_.unread().size() + parser_.body_bytes();
    if (held > kHeaderBytesMax + std::max(kBodyBytesMax, body_bytes_)) return false;
    parser_.append(bytes);
    return true;
}

RequestReader::Next RequestReader::next() {
    using Progress = HttpRequestParser::Progress;
    if (!head_) {
        if (parser_.unread().starts_with('\x16'))
            return Failure{Code::InvalidArgument, "this port does not use TLS; use http://"};
        const Progress progress = parser_.read_head();
        if (progress == Progress::Incomplete) return {};
        if (progress == Progress::TooLarge) {
            return Failure{Code::InvalidArgument,
                           fmt::format("the header is larger than {} bytes", kHeaderBytesMax), 431};
        }
        if (progress == Progress::Malformed)
            return Failure{Code::InvalidArgument, "malformed HTTP/1.1 request"};
        if (auto failure = take_head()) return *failure;
    }
    // The body is not chunked and its size has been checked, so it can only be incomplete.
    if (!head_ || parser_.read_body(body_bytes_) != Progress::Complete) return {};
    Request request = std::move(*head_);
    head_.reset();
    request.body = parser_.finish();
    body_bytes_ = 0;
    return request;
}

std::optional<Failure> RequestReader::take_head() {
    if (!parser_.is_http_1_1()) return Failure{Code::InvalidArgument, "expected HTTP/1.1", 505};
    if (parser_.count("Transfer-Encoding") != 0) {
        return Failure{Code::InvalidArgument,
                       "Transfer-Encoding is not supported; send Content-Length", 411};
    }
    Request request{.method = std::string(parser_.method()),
                    .target = std::string(parser_.target()),
                    .keep_alive = parser_.keep_alive()};
    std::vector wanted(kReadHeaders.begin(), kReadHeaders.end());
    if (!options_.jwt_header.empty())
        wanted.emplace_back(options_.jwt_header.c_str(), &Request::proxy_token);
    for (const auto& [name, member] : wanted) {
        if (parser_.count(name) > 1) {
            return Failure{Code::InvalidArgument,
                           fmt::format("expected at most one {} header", name)};
        }
        request.*member = parser_.header(name);
    }
    if (options_.proxies != nullptr) request.forwarded = parser_.forwarded(*options_.proxies);
    const std::size_t bytes = parser_.content_length();
    if (bytes > kBodyBytesMax) {
        if (!options_.check_size) return body_too_large(kBodyBytesMax);
        if (auto refused = options_.check_size(request, bytes)) return refused;
    }
    body_bytes_ = bytes;
    continue_ = parser_.expects_continue();
    head_ = std::move(request);
    return std::nullopt;
}

Failure body_too_large(std::size_t bytes_max) {
    return {Code::InvalidArgument, fmt::format("the body is larger than {} bytes", bytes_max), 413};
}

Response response_of(const Failure& failure) {
    return {.status = failure.status(), .body = failure_json(failure), .headers = failure.headers};
}

std::string response_bytes(const Response& response, bool keep_alive, bool head_only) {
    std::string out = head_lines(response, keep_alive);
    if (response.status != 204 && response.status != 304)
        out += fmt::format("Content-Length: {}\r\n", response.body.size());
    out += "\r\n";
    if (!head_only) out += response.body;
    return out;
}

std::string stream_head(std::string_view type, bool keep_alive) {
    return head_lines({.type = type}, keep_alive) + "Transfer-Encoding: chunked\r\n\r\n";
}

std::string chunk_of(std::string_view bytes) {
    return fmt::format("{:x}\r\n{}\r\n", bytes.size(), bytes);
}

}  // namespace quorate::broker::console
