#include "broker/connector/http/http_sink.h"

#include <algorithm>
#include <utility>

#include "broker/connector/api/dead_letter.h"
#include "proto/base/base64.h"
#include "proto/base/text_file.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {

Result<std::string> HttpSink::read_secret(const std::string& file) {
    Result<std::string> secret = secrets_.line(file);
    if (!secret) return secret;
    if (secret->empty() || mqtt::traits_of(*secret).control) {
        return Error{ErrorCode::InvalidArgument,
                     file + ": the first line is empty or has a control character"};
    }
    hidden_.push_back(*secret);
    return secret;
}

Result<CurlClient::Headers> HttpSink::read_secret_headers() {
    hidden_.clear();
    CurlClient::Headers headers;
    for (const auto& [name, file] : settings_.header_files) {
        const Result<std::string> value = read_secret(file);
        if (!value) return value.error();
        headers.emplace_back(name, *value);
    }
    if (!settings_.token_file.empty()) {
        const Result<std::string> token = read_secret(settings_.token_file);
        if (!token) return token.error();
        headers.emplace_back("Authorization", "Bearer " + *token);
    }
    if (!settings_.username.empty()) {
        const Result<std::string> password = read_secret(settings_.password_file);
        if (!password) return password.error();
        hidden_.push_back(encode_base64(settings_.username + ":" + *password, Base64::Padded));
        headers.emplace_back("Authorization", "Basic " + hidden_.back());
    }
    return headers;
}

Result<uint64_t> HttpSink::connect() {
    Result<CurlClient::Headers> headers = read_secret_headers();
    if (!headers) return headers.error();
    TlsFiles tls = settings_.tls;
    client_.reset();
    if (const Status read = secrets_.prepare(tls, mirror_.emplace()); !read) return read.error();
    client_.emplace(CurlClient::Options{std::move(tls), std::move(*headers), settings_.put,
                                        settings_.connect_timeout, settings_.timeout,
                                        settings_.response_bytes_max},
                    interrupt_);
    // Later on, the write that follows shows whether the server is back.
    if (!reached_) {
        if (const Status probed = client_->probe(settings_.origin); !probed) return probed.error();
        reached_ = true;
    }
    return uint64_t{0};
}

WriteResult HttpSink::write(std::span<const Message> batch) {
    progress_.begin(batch);
    while (!progress_.done()) {
        const EncodedRequest request =
            encode_request(settings_, batch, session_->info().stream, progress_);
        if (request.members.empty()) continue;
        Result<CurlClient::Response> response =
            client_->send(request.route.url, request.route.headers, request.body);
        if (!response) return {WriteResult::Kind::Retry, response.error().message};
        if (std::ranges::count(settings_.reject_statuses, response->status) != 0) {
            progress_.suspect(request.members, describe(*response));
            continue;
        }
        if (response->status / 100 != 2)
            return {WriteResult::Kind::Retry, describe(*response), {}, response->retry_after};
        const Status responded = respond(request, batch, std::move(*response));
        if (responded) {
            progress_.confirm(request.members);
        } else if (responded.error().code == ErrorCode::Unavailable) {
            return {WriteResult::Kind::Retry, responded.error().message};
        } else {
            for (const std::size_t index : request.members)
                progress_.reject(index, responded.error().message);
        }
    }
    return progress_.finish();
}

Status HttpSink::respond(const EncodedRequest& request, std::span<const Message> batch,
                         CurlClient::Response response) {
    if (request.route.response_topic.empty() || response.body.empty()) return {};
    if (response.truncated)
        return Error{ErrorCode::LimitExceeded, "the response is larger than response.max_size"};
    mqtt::Message message =
        response_message(request, batch, session_->info().stream, response.content_type);
    message.payload = std::move(response.body);
    return session_->publish_and_wait(message);
}

std::string HttpSink::describe(const CurlClient::Response& response) const {
    constexpr std::size_t kQuotedBytesMax = 300;
    const std::string status = "HTTP status " + std::to_string(response.status);
    if (response.status / 100 == 3) return status + "; redirects are not followed";
    std::string quoted = response.body.substr(0, kQuotedBytesMax);
    for (const std::string& secret : hidden_) {
        for (std::size_t at = response.body.find(secret); at < quoted.size();
             at = response.body.find(secret, at + 1)) {
            const std::size_t length = std::min(secret.size(), quoted.size() - at);
            quoted.replace(at, length, length, '*');
        }
    }
    quoted = printable(quoted, kQuotedBytesMax);
    return quoted.empty() ? status : status + ": " + std::string(trim_blanks(quoted));
}

Result<std::string> HttpSink::test() {
    if (const Result<uint64_t> connected = connect(); !connected) return connected.error();
    const std::string found = "connected to " + settings_.origin;
    // A webhook may act on any request, but an empty write changes nothing in InfluxDB.
    if (settings_.format != HttpSinkSettings::Format::Influx || !settings_.constant_route())
        return found + "; no request was sent";
    const Message none;
    Fields fields(none, {});
    const Result<RequestRoute> route = route_of(settings_, fields);
    if (!route) return route.error();
    const Result<CurlClient::Response> response = client_->send(route->url, route->headers, {});
    if (!response) return response.error();
    // Some versions answer 400 to a write without points.
    if (response->status / 100 != 2 && response->status != 400)
        return Error{ErrorCode::Unavailable, describe(*response)};
    return found + "; an empty write got " + describe(*response);
}

}  // namespace quorate::broker::connector
