// HTTP/1.1 requests from bytes, and responses to bytes, with the headers that every response has.
//
// Thread: any; no I/O. Bounded: kHeaderBytesMax and the limit of the body for a request.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "broker/console/failure.h"
#include "broker/http/request_parser.h"
#include "broker/net/trusted_proxies.h"

namespace quorate::broker::console {

// Browsers send the cookies of every other program on localhost, too.
inline constexpr std::size_t kHeaderBytesMax = 32U << 10U;
inline constexpr std::size_t kBodyBytesMax = 512U << 10U;
inline constexpr std::string_view kLastChunk = "0\r\n\r\n";
inline constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
inline constexpr const char* kLinesType = "application/x-ndjson";
inline constexpr const char* kDownloadType = "application/octet-stream";

// A header that was not sent is empty.
struct Request {
    std::string method{};
    std::string target{};
    std::string host{};
    std::string origin{};
    std::string content_type{};
    std::string cookie{};
    std::string csrf{};
    std::string if_none_match{};
    std::string body{};
    bool keep_alive = true;
    std::string forwarded{};  // the header of the trusted proxies
    std::string authorization{};
    std::string fetch_site{};
    std::string requested_with{};
    std::string proxy_token{};  // the header of a login proxy

    [[nodiscard]] std::string path() const { return target.substr(0, target.find('?')); }
};

struct Response {
    int status = 200;
    std::string body{};
    std::string_view type = "application/json";
    std::string_view cache_control = "no-store";
    std::string headers{};  // further lines, each with its CRLF
};

class RequestReader {
  public:
    using Next = std::variant<std::monostate, Request, Failure>;

    struct Options {
        const TrustedProxies* proxies = nullptr;  // outlives the reader, or is null
        std::string jwt_header{};
        // Asked before a body above kBodyBytesMax is read. Null: there is no such body.
        std::function<std::optional<Failure>(const Request& head, std::size_t bytes)> check_size{};
    };

    RequestReader() = default;
    explicit RequestReader(Options options) : options_(std::move(options)) {}

    // False when more than a request of the largest size waits unread.
    [[nodiscard]] bool append(std::string_view bytes);
    // Nothing: more bytes are needed. After a Failure the connection must be closed.
    [[nodiscard]] Next next();
    // A part of a request has arrived.
    [[nodiscard]] bool begun() const { return head_ || !parser_.unread().empty(); }
    // True once for a request whose sender waits for kContinue.
    [[nodiscard]] bool take_continue() { return std::exchange(continue_, false) && head_; }

  private:
    [[nodiscard]] std::optional<Failure> take_head();

    Options options_;
    HttpRequestParser parser_{kHeaderBytesMax};
    std::optional<Request> head_;  // while its body is incomplete
    std::size_t body_bytes_ = 0;
    bool continue_ = false;
};

[[nodiscard]] Failure body_too_large(std::size_t bytes_max);
[[nodiscard]] Response response_of(const Failure& failure);
// `head_only`: the answer to HEAD.
[[nodiscard]] std::string response_bytes(const Response& response, bool keep_alive, bool head_only);
// The head of a response whose body follows in chunks.
[[nodiscard]] std::string stream_head(std::string_view type, bool keep_alive);
// Requires: `bytes` is not empty.
[[nodiscard]] std::string chunk_of(std::string_view bytes);

}  // namespace quorate::broker::console
