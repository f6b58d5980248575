// Parses the HTTP/1 requests of one connection with Boost.Beast, for the console, the REST API and
// the publish API. The caller checks a head before it asks for the body.
//
// Thread: one; no I/O. Errors: after a fault the connection must be closed. Bounded: a head by
// `header_bytes_max`, and a body by the limit of read_body(). The caller bounds what is unread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace quorate::broker {

class TrustedProxies;

class HttpRequestParser {
  public:
    enum class Progress : uint8_t { Incomplete, Complete, TooLarge, Malformed };

    explicit HttpRequestParser(std::size_t header_bytes_max);
    ~HttpRequestParser();
    HttpRequestParser(const HttpRequestParser&) = delete;
    HttpRequestParser& operator=(const HttpRequestParser&) = delete;

    void append(std::string_view bytes);
    [[nodiscard]] std::string_view unread() const { return std::string_view(input_).substr(read_); }
    [[nodiscard]] std::size_t input_bytes() const { return input_.size(); }
    [[nodiscard]] std::size_t body_bytes() const;

    // Begins the next request. Once this returns Complete, the head can be read until finish().
    [[nodiscard]] Progress read_head();
    [[nodiscard]] Progress read_body(std::size_t bytes_max);
    // Forgets the request, and returns what has arrived of its body.
    std::string finish();

    [[nodiscard]] std::string_view method() const;
    [[nodiscard]] std::string_view target() const;
    [[nodiscard]] bool is_http_1_1() const;
    [[nodiscard]] bool keep_alive() const;
    [[nodiscard]] bool chunked() const;
    [[nodiscard]] bool expects_continue() const;
    [[nodiscard]] uint64_t content_length() const;  // It is 0 without that header.
    [[nodiscard]] std::size_t count(std::string_view name) const;
    // Returns the value of the first header with this name, or an empty one.
    [[nodiscard]] std::string_view header(std::string_view name) const;
    // Returns the header in which these proxies name the client.
    [[nodiscard]] std::string forwarded(const TrustedProxies& proxies) const;

  private:
    struct Current;

    void consume(std::size_t bytes);

    const std::size_t header_bytes_max_;
    std::string input_;
    std::size_t read_ = 0;  // The input has been parsed up to this offset.
    std::unique_ptr<Current> current_;
};

// Returns a text such as "Not Found".
[[nodiscard]] std::string_view http_reason_phrase(int status);

}  // namespace quorate::broker
