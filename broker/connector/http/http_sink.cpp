#include "broker/connector/http/http_sink.h"

#include <algorithm>
#include <utility>

#include "broker/connector/http/line_sieve.h"
#include "broker/connector/http/status_rules.h"
#include "proto/base/ascii.h"
#include "proto/base/base64.h"
#include "proto/base/hex.h"
#include "proto/base/text_file.h"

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
bool is_web_page(const HttpResponse& response) {
    return !response.body.empty() && lower_case(response.content_type).starts_with("text/html");
}

// As InfluxDB 2.0 and 3 answer, once they have checked the rest of the request.
bool misses_only_points(const HttpResponse& response) {
    return response.status == 400 && (response.body.find("requires points") != std::string::npos ||
                                      response.body.find("write was empty") != std::string::npos);
}

}  // namespace

Result<std::string> HttpSink::read_secret(const std::string& file) {
    Result<std::string> secret = read_credential(secrets_, file);
    if (secret) hidden_.push_back(*secret);
    return secret;
}

Result<HttpSender::Headers> HttpSink::read_secret_headers() {
    HttpSender::Headers headers;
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
    Result<HttpSender::Headers> headers = read_secret_headers();
    if (!headers) return headers.error();
    TlsFiles tls = settings_.tls;
    client_.reset();
    if (Status read = secrets_.prepare(tls, mirror_.emplace()); !read) return read;
    Result<HttpProxy> proxy = settings_.proxy.prepare(secrets_, *mirror_, hidden_);
    if (!proxy) return proxy.error();
    client_.emplace(HttpSender::Options{std::move(tls), std::move(*headers), settings_.put,
                                        settings_.connect_timeout, settings_.timeout,
                                        settings_.response_bytes_max, std::move(*proxy)},
                    interrupt_);
    return renew_token();
}

Status HttpSink::renew_token() {
    if (!tokens_) return {};
    Result<AccessToken> token = tokens_->get();
    if (!token) return token.error();
    token_ = std::move(token->value);
    const bool fails = !tokens_->failure().empty();
    if (!std::exchange(renewal_fails_, fails) && fails && reporter_ != nullptr &&
        !interrupt_.requested())
        reporter_->warn("keeping the previous token: " + tokens_->failure());
    return {};
}

Status HttpSink::probe_server(std::chrono::milliseconds listen) {
    const Status probed = client_->probe(settings_.origin, listen);
    if (probed) return {};
    return Error{probed.error().code, with_host(probed.error().message)};
}

Result<uint64_t> HttpSink::connect() {
    if (const Status prepared = prepare(); !prepared) return prepared.error();
    // Later on, the write that follows shows whether the server is back.
    if (!reached_) {
        if (const Status probed = probe_server({}); !probed) return probed.error();
        reached_ = true;
    }
    return uint64_t{0};
}

void HttpSink::disconnect() {
    client_.reset();  // with its connection and the addresses that it has resolved
    // A right that was granted since is only in a new token.
    if (tokens_ && std::exchange(forbidden_, false)) tokens_->forget();
    stuck_ = true;
}

HttpResponse HttpSink::send(const RequestRoute& route, std::string_view body) {
    HttpResponse response;
    for (const bool repeats : {false, true}) {
        if (const Status renewed = renew_token(); !renewed) {
            response.cause = (repeats ? describe(response) + "; " : "") + renewed.error().message;
            response.failure = HttpFailure::NotSent;
            break;
        }
        HttpSender::Headers headers = route.headers;
        if (tokens_) headers.emplace_back("Authorization", "Bearer " + token_);
        response = client_->send(route.url, headers, body);
        if (response.failure) response.cause = with_host(response.cause);
        forbidden_ = response.status == 403;
        if (response.status / 100 == 2) stuck_ = false;
        if (!tokens_ || response.status != 401 || repeats) break;
        tokens_->forget();
    }
    return response;
}

std::optional<WriteResult::Kind> HttpSink::failure_of(const HttpResponse& response) const {
    if (response.failure == HttpFailure::NotSent) return WriteResult::Kind::Retry;
    if (response.failure == HttpFailure::TimedOut) return WriteResult::Kind::TimedOut;
    if (response.failure) return WriteResult::Kind::Failed;
    if (response.status / 100 != 2) {
        const WriteResult::Kind kind = kind_of_response(settings_, response);
        // Most rate limits count requests, and under those a smaller batch only lowers the rate.
        // One that counts bytes or records shows by never taking this batch.
        const bool rate_limit = kind == WriteResult::Kind::Deferred &&
                                (response.status == 429 || response.status == 403);
        return rate_limit && !stuck_ ? WriteResult::Kind::Retry : kind;
    }
    if (settings_.format == HttpSinkSettings::Format::Influx && is_web_page(response))
        return WriteResult::Kind::Retry;
    return std::nullopt;
}

bool HttpSink::may_name_lines(const HttpResponse& response) const {
    // A published response stands for one whole request.
    return settings_.format == HttpSinkSettings::Format::Influx &&
           settings_.response_topic.empty() && !response.failure &&
           (response.status == 400 || response.status == 422);
}

std::vector<std::size_t> HttpSink::sift(const EncodedRequest& request, HttpResponse& response,
                                        BatchProgress& progress) {
    const long status = response.status;
    LineSieve sieve(request);
    for (bool more = sieve.on_refused(response.body); more;) {
        HttpResponse next = send(request.route, sieve.body());
        if (failure_of(next)) {
            response = std::move(next);
            more = may_name_lines(response) && sieve.on_refused(response.body);
        } else {
            more = sieve.on_stored();
        }
    }
    std::vector<std::size_t> open;
    for (const LineSieve::Member& member : sieve.members()) {
        if (member.state == LineSieve::State::Stored) {
            progress.confirm({&member.index, 1});
        } else if (member.state == LineSieve::State::Guilty) {
            progress.reject(member.index, describe_status(status, member.words));
        } else {
            // The whole answer may be about other messages.
            if (open.empty() && !member.words.empty() && may_name_lines(response))
                response.body = member.words;
            open.push_back(member.index);
        }
    }
    return open;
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
        HttpResponse response = send(request.route, request.body);
        std::vector<std::size_t> open =
            may_name_lines(response) ? sift(request, response, progress) : request.members;
        if (open.empty()) continue;
        if (const std::optional<WriteResult::Kind> kind = failure_of(response)) {
            WriteResult result = progress.fail(*kind, describe(response), std::move(open));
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
                         HttpResponse response) {
    if (request.route.response_topic.empty() || response.body.empty()) return {};
    if (response.truncated)
        return Error{ErrorCode::LimitExceeded, "the response is larger than response.max_size"};
    mqtt::Message message =
        response_message(request, batch, session_->info().stream, response.content_type);
    message.payload = std::move(response.body);
    return session_->publish_and_wait(message);
}

std::string HttpSink::with_host(const std::string& cause) const {
    // The host in a file may be a secret.
    const std::string server = settings_.url_file.empty() ? settings_.origin : settings_.target();
    return cause + " (" + settings_.proxy.route_to(server) + ")";
}

std::string HttpSink::describe_status(long status, std::string_view words) const {
    std::vector<std::string> hidden = hidden_;
    if (!token_.empty()) hidden.push_back(token_);
    const std::string quoted = quote_answer(words, hidden);
    return with_host("HTTP status " + std::to_string(status) + (quoted.empty() ? "" : ": ") +
                     quoted);
}

std::string HttpSink::describe(const HttpResponse& response) const {
    if (response.failure) return response.cause;
    const std::string status = "HTTP status " + std::to_string(response.status);
    if (response.status / 100 == 3) return with_host(status + "; redirects are not followed");
    if (response.status / 100 == 2 && is_web_page(response))
        return with_host(status +
                         " with a web page, which is no answer of InfluxDB; check the URL");
    return describe_status(response.status, response.body);
}

Result<std::string> HttpSink::try_empty_write() {
    const Message none;
    Fields fields(none, {});
    const Result<RequestRoute> route = route_of(settings_, fields);
    if (!route) return route.error();
    const HttpResponse response = send(*route, {});
    if (failure_of(response) && !misses_only_points(response))
        return Error{ErrorCode::Unavailable, describe(response)};
    return "an empty write got " + describe(response);
}

Result<std::string> HttpSink::test() {
    using namespace std::chrono_literals;
    if (const Status prepared = prepare(); !prepared) return prepared.error();
    const bool tls = settings_.origin.starts_with("https:");
    if (const Status probed = probe_server(tls ? 500ms : 0ms); !probed) return probed.error();
    // Without TLS there is no tunnel, and only a request would go beyond the proxy.
    const bool beyond = tls || settings_.proxy.url.empty();
    const std::string found =
        std::string(tokens_ ? "got an OAuth token; " : "") + "connected to " +
        (beyond ? settings_.proxy.route_to(settings_.origin) : "the proxy " + settings_.proxy.url);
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
