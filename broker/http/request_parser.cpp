#include "broker/http/request_parser.h"

#include <algorithm>
#include <functional>
#include <utility>

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include "broker/net/trusted_proxies.h"
#include "proto/base/ascii.h"

namespace quorate::broker {
namespace {

namespace beast = boost::beast;

constexpr std::string_view kHttpHeadEnd = "\r\n\r\n";
constexpr std::string_view kShortestLastChunk = "0\r\n\r\n";
// Beast throws at a field of 64 KiB.
constexpr std::size_t kBeastHeaderMax = 65'000;

std::string_view from_beast(beast::string_view text) {
    return {text.data(), text.size()};
}

}  // namespace

struct HttpRequestParser::Current {
    beast::http::request_parser<beast::http::string_body> parser;
    std::size_t body_bytes_max = 0;
    // Beast's own limit counts a chunk again each time that it retries the chunk's header.
    std::function<void(uint64_t, beast::string_view, beast::error_code&)> limit_chunk =
        [this](uint64_t size, beast::string_view, beast::error_code& failure) {
            if (size > body_bytes_max - parser.get().body().size())
                failure = beast::http::error::body_limit;
        };
};

HttpRequestParser::HttpRequestParser(std::size_t header_bytes_max)
    : header_bytes_max_(std::min(header_bytes_max, kBeastHeaderMax)) {}

HttpRequestParser::~HttpRequestParser() = default;

void HttpRequestParser::append(std::string_view bytes) {
    input_.erase(0, std::exchange(read_, 0));
    input_.append(bytes);
}

void HttpRequestParser::consume(std::size_t bytes) {
    read_ += bytes;
    if (read_ < input_.size()) return;
    std::string().swap(input_);
    read_ = 0;
}

HttpRequestParser::Progress HttpRequestParser::read_head() {
    while (unread().starts_with("\r\n"))  // RFC 9112 §2.2
        consume(2);
    const std::string_view text = unread().substr(0, header_bytes_max_);
    const std::size_t end = text.find(kHttpHeadEnd);
    if (end == std::string_view::npos)
        return text.size() == header_bytes_max_ ? Progress::TooLarge : Progress::Incomplete;
    const std::size_t size = end + kHttpHeadEnd.size();
    current_ = std::make_unique<Current>();
    auto& parser = current_->parser;
    parser.header_limit(static_cast<uint32_t>(header_bytes_max_));
    parser.body_limit(UINT64_MAX);
    parser.on_chunk_header(current_->limit_chunk);
    beast::error_code failure;
    const std::size_t used = parser.put(boost::asio::buffer(text.data(), size), failure);
    consume(size);
    return failure || !parser.is_header_done() || used != size ? Progress::Malformed
                                                               : Progress::Complete;
}

// The slices bound chunk headers and trailers, which Beast does not.
HttpRequestParser::Progress HttpRequestParser::read_body(std::size_t bytes_max) {
    if (content_length() > bytes_max) return Progress::TooLarge;
    current_->body_bytes_max = bytes_max;
    auto& parser = current_->parser;
    while (!parser.is_done()) {
        const std::string_view slice = unread().substr(0, header_bytes_max_);
        if (slice.empty()) return Progress::Incomplete;
        // Beast asserts that it is not given a part of the shortest last chunk twice.
        if (parser.chunked() && slice[0] == '0' && slice.size() < kShortestLastChunk.size())
            return Progress::Incomplete;
        beast::error_code failure;
        const std::size_t used =
            parser.put(boost::asio::buffer(slice.data(), slice.size()), failure);
        const bool stuck = used == 0 && slice.size() == header_bytes_max_;
        consume(used);
        if (failure == beast::http::error::body_limit) return Progress::TooLarge;
        if (stuck || (failure && failure != beast::http::error::need_more))
            return Progress::Malformed;
        if (used == 0) return Progress::Incomplete;
    }
    return Progress::Complete;
}

std::string HttpRequestParser::finish() {
    const std::unique_ptr<Current> ended = std::move(current_);
    return ended ? std::move(ended->parser.get().body()) : std::string();
}

std::size_t HttpRequestParser::body_bytes() const {
    return current_ ? current_->parser.get().body().size() : 0;
}

std::string_view HttpRequestParser::method() const {
    return from_beast(current_->parser.get().method_string());
}

std::string_view HttpRequestParser::target() const {
    return from_beast(current_->parser.get().target());
}

bool HttpRequestParser::is_http_1_1() const {
    return current_->parser.get().version() == 11;
}

bool HttpRequestParser::keep_alive() const {
    return current_->parser.get().keep_alive();
}

bool HttpRequestParser::chunked() const {
    return current_->parser.chunked();
}

bool HttpRequestParser::expects_continue() const {
    return is_http_1_1() && equals_without_case(header("Expect"), "100-continue");
}

uint64_t HttpRequestParser::content_length() const {
    return current_->parser.content_length().value_or(0);
}

std::size_t HttpRequestParser::count(std::string_view name) const {
    return current_->parser.get().count(beast::string_view(name.data(), name.size()));
}

std::string_view HttpRequestParser::header(std::string_view name) const {
    return from_beast(current_->parser.get()[beast::string_view(name.data(), name.size())]);
}

std::string HttpRequestParser::forwarded(const TrustedProxies& proxies) const {
    return proxies.value_in(current_->parser.get());
}

std::string_view http_reason_phrase(int status) {
    return from_beast(beast::http::obsolete_reason(static_cast<beast::http::status>(status)));
}

}  // namespace quorate::broker
