#include "broker/connector/http/http_sink.h"

#include <algorithm>
#include <utility>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/http/status_rules.h"
#include "proto/base/ascii.h"
#include "proto/base/base64.h"
#include "proto/base/hex.h"
#include "proto/base/text_file.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

// What may be a token in `path`. Short parts stay visible, or errors would become unreadable, and
// so do the values of a query that the definition shows, such as the name of a database.
void add_url_secrets(std::string_view path, bool from_file, std::vector<std::string>& secrets) {
    constexpr std::size_t kSecretBytesMin = 8;
    const auto add = [&secrets](std::string_view part) {
        if (part.size() < kSecretBytesMin) return;
        secrets.emplace_back(part);
        secrets.push_back(percent_decoded(part));
    };
    const std::size_t query = std::min(path.find('?'), path.size());
    add(path);
    add(path.substr(0, query));
    add(path.substr(std::min(query + 1, path.size())));
    for (std::string_view rest = from_file ? path : path.substr(0, query); !rest.empty();) {
        const std::string_view part = rest.substr(0, rest.find_first_of("/?&="));
        add(part);
        rest.remove_prefix(std::min(rest.size(), part.size() + 1));
    }
}

// InfluxDB 2 and proxies answer an unknown path with 200 and their start page.
bool is_web_page(const CurlClient::Response& response) {
    return !response.body.empty() && lower_case(response.content_type).starts_with("text/html");
}

// As InfluxDB 2.0 and 3 answer, once they have checked the rest of the request.
bool misses_only_points(const CurlClient::Response& response) {
    return response.status == 400 && (response.body.find("requires points") != std::string::npos ||
                                      response.body.find("write was empty") != std::string::npos);
}

}  // namespace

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

Status HttpSink::read_url() {
    const bool from_file = !settings_.url_file.empty();
    if (from_file) {
        const Result<std::string> url = read_secret(settings_.url_file);
        if (!url) return url.error();
        if (const Status set = settings_.set_url(std::string(trim_blanks(*url))); !set)
            return Error{set.error().code, settings_.url_file + ": " + set.error().message};
    }
    add_url_secrets(settings_.path, from_file, hidden_);
    return {};
}

Status HttpSink::prepare() {
    hidden_.clear();
    if (Status read = read_url(); !read) return read;
    Result<CurlClient::Headers> headers = read_secret_headers();
    if (!headers) return headers.error();
    TlsFiles tls = settings_.tls;
    client_.reset();
    if (Status read = secrets_.prepare(tls, mirror_.emplace()); !read) return read;
    client_.emplace(CurlClient::Options{std::move(tls), std::move(*headers), settings_.put,
                                        settings_.connect_timeout, settings_.timeout,
                                        settings_.response_bytes_max},
                    interrupt_);
    return {};
}

Result<uint64_t> HttpSink::connect() {
    if (const Status prepared = prepare(); !prepared) return prepared.error();
    // Later on, the write that follows shows whether the server is back.
    if (!reached_) {
        if (const Status probed = client_->probe(settings_.origin, {}); !probed)
            return probed.error();
        reached_ = true;
    }
    return uint64_t{0};
}

std::optional<WriteResult::Kind> HttpSink::failure_of(const CurlClient::Response& response) const {
    if (response.failure == CurlClient::Failure::NotSent) return WriteResult::Kind::Retry;
    if (response.failure == CurlClient::Failure::TimedOut) return WriteResult::Kind::TimedOut;
    if (response.failure) return WriteResult::Kind::Failed;
    if (response.status / 100 != 2) return kind_of_status(settings_, response.status);
    if (settings_.format == HttpSinkSettings::Format::Influx && is_web_page(response))
        return WriteResult::Kind::Retry;
    return std::nullopt;
}

WriteResult HttpSink::write(std::span<const Message> batch) {
    BatchProgress progress(batch.size());
    while (!progress.done()) {
        const EncodedRequest request =
            encode_request(settings_, batch, session_->info().stream, progress);
        if (const auto& odd = request.odd_records; !odd.empty()) {
            WriteResult result = progress.fail(WriteResult::Kind::Rejected, odd.front().cause);
            result.rejected.insert(result.rejected.end(), odd.begin(), odd.end());
            return result;
        }
        if (request.members.empty()) continue;
        CurlClient::Response response =
            client_->send(request.route.url, request.route.headers, request.body);
        if (const std::optional<WriteResult::Kind> kind = failure_of(response)) {
            WriteResult result = progress.fail(*kind, describe(response), request.members);
            result.retry_after = response.retry_after;
            return result;
        }
        const Status responded = respond(request, batch, std::move(response));
        if (responded) {
            progress.confirm(request.members);
        } else if (responded.error().code == ErrorCode::Unavailable) {
            return progress.fail(WriteResult::Kind::Retry, responded.error().message);
        } else {
            for (const std::size_t index : request.members)
                progress.reject(index, responded.error().message);
        }
    }
    return progress.finish();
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
    if (response.failure) return response.cause;
    const std::string status = "HTTP status " + std::to_string(response.status);
    if (response.status / 100 == 3) return status + "; redirects are not followed";
    if (response.status / 100 == 2 && is_web_page(response))
        return status + " with a web page, which is no answer of InfluxDB; check the URL";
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

Result<std::string> HttpSink::try_empty_write() {
    const Message none;
    Fields fields(none, {});
    const Result<RequestRoute> route = route_of(settings_, fields);
    if (!route) return route.error();
    const CurlClient::Response response = client_->send(route->url, route->headers, {});
    if (failure_of(response) && !misses_only_points(response))
        return Error{ErrorCode::Unavailable, describe(response)};
    return "an empty write got " + describe(response);
}

Result<std::string> HttpSink::test() {
    using namespace std::chrono_literals;
    if (const Status prepared = prepare(); !prepared) return prepared.error();
    const bool tls = settings_.origin.starts_with("https:");
    if (const Status probed = client_->probe(settings_.origin, tls ? 500ms : 0ms); !probed)
        return probed.error();
    const std::string found = "connected to " + settings_.origin;
    // A webhook may act on any request, but an empty write changes nothing in InfluxDB.
    if (settings_.format != HttpSinkSettings::Format::Influx || !settings_.constant_route()) {
        return with_unchecked(found + "; no request was sent",
                              {"the path and query of the URL", "credentials",
                               "whether the server takes the method, headers and body"});
    }
    const Result<std::string> written = try_empty_write();
    if (!written) return written.error();
    return with_unchecked(found + "; " + *written,
                          {"the types of existing fields", "the retention period"});
}

}  // namespace quorate::broker::connector
