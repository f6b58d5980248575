// HTTP/1.1 for POST /v1/publish. One request is served at a time; pipelined ones wait unread.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/edge/publish/codec.h"
#include "broker/edge/publish/json_body.h"
#include "broker/http/request_parser.h"
#include "proto/base/ascii.h"

namespace quorate::broker::publish {
namespace {

constexpr const char* kClientIdHeader = "Quorate-Client-Id";

bool is_json_type(std::string_view type) {
    type = type.substr(0, type.find(';'));
    return equals_without_case(type.substr(0, type.find_last_not_of(" \t") + 1),
                               "application/json");
}

std::string_view extra_headers(StatusCode status) {
    switch (status) {
        case StatusCode::Unauthorized:
            return "WWW-Authenticate: Basic realm=\"quorate\", charset=\"UTF-8\"\r\n"
                   "WWW-Authenticate: Bearer realm=\"quorate\"\r\n";
        case StatusCode::MethodNotAllowed:
            return "Allow: POST\r\n";
        case StatusCode::Quota:
        case StatusCode::Unavailable:
            return "Retry-After: 1\r\n";
        default:
            return "";
    }
}

std::optional<Outcome> check_request(const HttpRequestParser& request) {
    // A proxy could disagree about where such a body ends.
    const std::size_t encodings = request.count("Transfer-Encoding");
    const bool only_chunked = encodings == 1 && request.chunked() &&
                              equals_without_case(request.header("Transfer-Encoding"), "chunked");
    if (encodings != 0 && !only_chunked)
        return Outcome{StatusCode::BadRequest, "the only supported Transfer-Encoding is chunked"};
    if (request.target() != "/v1/publish")
        return Outcome{StatusCode::NotFound, "not found; use POST /v1/publish, without a query"};
    if (request.method() != "POST")
        return Outcome{StatusCode::MethodNotAllowed, "method not allowed; use POST"};
    // A web page cannot send this type to another origin without a preflight request.
    if (!is_json_type(request.header("Content-Type")))
        return Outcome{StatusCode::UnsupportedType, "expected Content-Type: application/json"};
    if (request.count("Content-Encoding") != 0)
        return Outcome{StatusCode::UnsupportedType, "Content-Encoding is not supported"};
    if (request.count(kClientIdHeader) > 1)
        return Outcome{StatusCode::BadRequest, "expected at most one Quorate-Client-Id header"};
    return std::nullopt;
}

class HttpCodec final : public Codec {
  public:
    explicit HttpCodec(CodecOptions options)
        : options_(std::move(options)), parser_(options_.header_bytes_max) {}

    void receive(std::string_view bytes) override {
        if (state_ == State::Closed) return;
        parser_.append(bytes);
        read_header();
    }
    bool wants_input() const override { return state_ == State::Header || state_ == State::Body; }
    Arrival arrival() const override {
        const bool begun = state_ == State::Header ? !parser_.unread().empty() : head() != nullptr;
        return {begun ? head_.id : 0, parser_.body_bytes()};
    }
    const Head* head() const override {
        return state_ == State::Login || state_ == State::Body ? &head_ : nullptr;
    }

    std::optional<std::vector<Message>> take_body() override {
        if (std::exchange(state_, State::Body) == State::Login && expects_continue_)
            output_.bytes += "HTTP/1.1 100 Continue\r\n\r\n";
        if (!read_body()) return std::nullopt;
        JsonBody body = read_json_body(parser_.finish());
        state_ = State::Taken;
        list_ = body.list;
        if (auto* messages = std::get_if<std::vector<Message>>(&body.decoded))
            return std::move(*messages);
        const Outcome& failure = std::get<Outcome>(body.decoded);
        respond(failure.status, outcome_json(failure));
        read_header();
        return std::nullopt;
    }

    void reply(RequestId, const std::vector<Outcome>& outcomes) override {
        respond(overall_status(outcomes),
                list_ ? outcomes_json(outcomes) : outcome_json(outcomes.front()));
        read_header();
    }
    // The body has not been read, so the next request could not be found.
    void refuse(const Outcome& why) override {
        keep_alive_ = false;
        respond(why.status, outcome_json(why));
    }
    void shut_down(const Outcome& why) override {
        keep_alive_ = false;
        if (arrival().id != 0) refuse(why);
        if (state_ != State::Taken) state_ = State::Closed;
    }

    Output take_output() override { return std::exchange(output_, {}); }
    bool finished() const override { return state_ == State::Closed; }
    std::size_t buffered_bytes() const override {
        return parser_.input_bytes() + arrival().body_bytes;
    }

  private:
    enum class State : uint8_t { Header, Login, Body, Taken, Closed };

    using Progress = HttpRequestParser::Progress;

    void read_header() {
        if (state_ != State::Header) return;
        const Progress progress = parser_.read_head();
        if (progress == Progress::Incomplete) return;
        if (progress == Progress::TooLarge) return refuse(header_too_large());
        if (progress == Progress::Malformed)
            return refuse({StatusCode::BadRequest, "malformed HTTP/1.1 request"});
        if (parser_.content_length() > options_.body_bytes_max)
            return refuse(body_too_large(options_.body_bytes_max));
        take_header(parser_);
    }

    void take_header(const HttpRequestParser& request) {
        head_only_ = request.method() == "HEAD";
        if (request.count("Origin") != 0) {
            // No page comes from this listener, so even its own origin is one of DNS rebinding.
            const std::string_view origin = request.header("Origin");
            const bool allowed = std::ranges::any_of(options_.origins, [&](const auto& each) {
                return each == "*" || equals_without_case(each, origin);
            });
            if (!allowed)
                return refuse(
                    {StatusCode::Forbidden, "Origin is not among the listener's origins"});
            cors_ = fmt::format("Access-Control-Allow-Origin: {}\r\nVary: Origin\r\n", origin);
            if (request.method() == "OPTIONS") return answer_preflight();
        }
        if (const auto fault = check_request(request)) return refuse(*fault);
        head_.login = {.client_id = std::string(request.header(kClientIdHeader))};
        const std::size_t logins = request.count("Authorization");
        const std::string_view login = request.header("Authorization");
        if (logins > 1 || (logins == 1 && !head_.login.read_authorization(login)))
            return refuse(bad_authorization());
        if (options_.admit) {
            head_.login.address = options_.admit(request.forwarded(*options_.proxies));
            if (!head_.login.address) return refuse(address_not_allowed());
        }
        keep_alive_ = request.keep_alive();
        expects_continue_ = request.expects_continue();
        state_ = State::Login;
    }

    void answer_preflight() {
        output_.bytes += fmt::format(
            "HTTP/1.1 204 No Content\r\n{}Access-Control-Allow-Methods: POST\r\n"
            "Access-Control-Allow-Headers: Authorization, Content-Type, {}\r\n"
            "Access-Control-Max-Age: 600\r\nConnection: close\r\n\r\n",
            cors_, kClientIdHeader);
        state_ = State::Closed;
    }

    // Returns true when the body is complete.
    bool read_body() {
        const Progress progress = parser_.read_body(options_.body_bytes_max);
        if (progress == Progress::TooLarge) refuse(body_too_large(options_.body_bytes_max));
        if (progress == Progress::Malformed)
            refuse({StatusCode::BadRequest, "malformed chunked encoding"});
        return progress == Progress::Complete;
    }

    void respond(StatusCode status, std::string body) {
        body += '\n';
        const auto code = static_cast<int>(status);
        output_.bytes += fmt::format(
            "HTTP/1.1 {} {}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n"
            "X-Content-Type-Options: nosniff\r\n{}{}Connection: {}\r\n\r\n{}",
            code, http_reason_phrase(code), body.size(), extra_headers(status), cors_,
            keep_alive_ ? "keep-alive" : "close",
            head_only_ ? std::string_view() : std::string_view(body));
        output_.statuses.push_back(status);
        state_ = keep_alive_ ? State::Header : State::Closed;
        parser_.finish();
        cors_.clear();
        head_ = {.id = head_.id + 1};
    }

    CodecOptions options_;
    State state_ = State::Header;
    HttpRequestParser parser_;
    Output output_;
    // The remaining members describe the current request.
    Head head_{.id = 1};
    std::string cors_;
    bool keep_alive_ = false;
    bool expects_continue_ = false;
    bool head_only_ = false;
    bool list_ = false;
};

}  // namespace

std::unique_ptr<Codec> make_http_codec(CodecOptions options) {
    return std::make_unique<HttpCodec>(std::move(options));
}

}  // namespace quorate::broker::publish
