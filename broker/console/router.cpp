#include "broker/console/router.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/console/json_text.h"
#include "proto/base/ascii.h"
#include "proto/base/number.h"

namespace quorate::broker::console {
namespace {

constexpr std::string_view kApiPrefix = "/api/";
constexpr std::size_t kLoginBytesMax = 16U << 10U;
constexpr std::chrono::minutes kFailedLoginPeriod{1};
constexpr const char* kNoSession = "not logged in, or the session has ended; log in again";
constexpr const char* kBadToken =
    "the token is unknown, expired or revoked; use one from admin.tokens_file or from "
    "`quoratectl token issue`";

constexpr auto kFileTypes = std::to_array<std::pair<std::string_view, std::string_view>>(
    {{".html", "text/html; charset=utf-8"},
     {".js", "text/javascript; charset=utf-8"},
     {".css", "text/css; charset=utf-8"},
     {".md", "text/markdown; charset=utf-8"},
     {".json", "application/json"},
     {".svg", "image/svg+xml"},
     {".png", "image/png"}});

std::string_view without_blanks(std::string_view text) {
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(" \t")));
    return text.substr(0, text.find_last_not_of(" \t") + 1);
}

std::string plain_host(std::string_view host) {
    const bool brackets = host.starts_with('[') && host.ends_with(']');
    return lower_case(brackets ? host.substr(1, host.size() - 2) : host);
}

struct Authority {
    std::string host;
    uint16_t port = 0;  // 0: that of the scheme
};

std::optional<Authority> parse_authority(std::string_view text) {
    constexpr std::size_t kHostBytesMax = 255;
    Authority out;
    const std::size_t colon = text.rfind(':');
    if (colon != std::string_view::npos && !text.ends_with(']')) {
        if (!read_number(text.substr(colon + 1), out.port)) return std::nullopt;
        text = text.substr(0, colon);
    }
    out.host = plain_host(text);
    const char* const allowed =
        text.starts_with('[') ? "0123456789abcdef:." : "0123456789abcdefghijklmnopqrstuvwxyz-._";
    const bool valid = !out.host.empty() && out.host.size() <= kHostBytesMax &&
                       out.host.find_first_not_of(allowed) == std::string::npos;
    return valid ? std::optional(out) : std::nullopt;
}

Response wrong_method(std::string_view allowed) {
    Response response = response_of(
        {Code::InvalidArgument, fmt::format("method not allowed; use {}", allowed), 405});
    response.headers = fmt::format("Allow: {}\r\n", allowed);
    return response;
}

Result<std::string> token_in(const std::string& body) {
    const Error expected{ErrorCode::InvalidArgument, R"(expected {"token": "TOKEN"} as the body)"};
    if (body.size() > kLoginBytesMax) return expected;
    const auto members = read_json_object(body);
    if (!members.ok()) return members.error();
    if (members->size() != 1) return expected;
    const JsonMember& member = members->front();
    if (member.name != "token" || !member.string) return expected;
    return std::string(without_blanks(*member.string));
}

// gRPC aborts the process for other metadata.
bool fits_metadata(std::string_view token) {
    return !token.empty() &&
           std::ranges::all_of(token, [](char c) { return c >= ' ' && c <= '~'; });
}

}  // namespace

Router::Router(RouterOptions options)
    : options_(std::move(options)), sessions_(options_.idle_timeout) {
    for (std::string& host : options_.hosts)
        host = plain_host(host);
}

Router::Decision Router::route(const Request& request, const PeerAddress& peer,
                               std::chrono::nanoseconds now) {
    const std::optional<Authority> authority = parse_authority(request.host);
    if (!authority)
        return response_of({Code::InvalidArgument, "the Host header is missing or malformed"});
    if (!allows_host(authority->host)) {
        return response_of(
            {Code::PermissionDenied,
             fmt::format("the host {} is not allowed; add it to console.hosts", authority->host)});
    }
    const std::string_view path =
        std::string_view(request.target).substr(0, request.target.find('?'));
    const bool api = path.starts_with(kApiPrefix);
    if (!api && path != "/session") return serve_file(request, path);
    const bool logout = !api && request.method == "DELETE";
    if (request.method != "POST" && !logout) return wrong_method(api ? "POST" : "POST, DELETE");
    if (const auto refused = check_change(request)) return response_of(*refused);
    // Browsers share cookies between ports. This is the port that the browser sees, which differs
    // also between forwarded nodes that all listen on the same one.
    const Visit visit{request, peer, now, fmt::format("quorate_console_{}", authority->port)};
    if (api) return call(visit, path.substr(kApiPrefix.size()));
    return logout ? log_out(visit) : log_in(visit);
}

std::optional<Failure> Router::ended(uint64_t session, std::chrono::nanoseconds now) {
    const Session* found = sessions_.find(session, now);
    if (found == nullptr) return Failure{Code::Unauthenticated, kNoSession};
    if (options_.holder_of(found->token)) return std::nullopt;
    sessions_.close(session);
    return Failure{Code::Unauthenticated, kBadToken};
}

bool Router::allows_host(const std::string& host) const {
    return std::ranges::count(options_.hosts, host) > 0 ||
           (options_.other_host && options_.other_host(host));
}

std::optional<Failure> Router::check_change(const Request& request) const {
    const std::string own = (options_.tls ? "https://" : "http://") + lower_case(request.host);
    if (lower_case(request.origin) != own)
        return Failure{Code::PermissionDenied, "expected the header Origin: " + own};
    const std::string_view type = request.content_type;
    if (request.method == "POST" &&
        lower_case(without_blanks(type.substr(0, type.find(';')))) != "application/json")
        return Failure{Code::InvalidArgument, "expected Content-Type: application/json", 415};
    return std::nullopt;
}

Response Router::serve_file(const Request& request, std::string_view path) const {
    if (request.method != "GET" && request.method != "HEAD") return wrong_method("GET, HEAD");
    if (path == "/") path = "/index.html";
    const auto file = std::ranges::find(options_.files, path, &Asset::path);
    if (file == options_.files.end()) return response_of({Code::NotFound, "no such file"});
    Response response{.type = "application/octet-stream", .cache_control = "no-cache"};
    for (const auto& [ending, type] : kFileTypes) {
        if (path.ends_with(ending)) response.type = type;
    }
    const std::string tag = fmt::format("\"{}\"", file->digest);
    response.headers = fmt::format("ETag: {}\r\n", tag);
    if (request.if_none_match.find(tag) != std::string::npos) {
        response.status = 304;
    } else {
        response.body = file->bytes;
    }
    return response;
}

Response Router::log_in(const Visit& visit) {
    const Result<std::string> token = token_in(visit.request.body);
    if (!token.ok()) return response_of({Code::InvalidArgument, token.error().message});
    TokenBucket& failures =
        failed_logins_[visit.peer.network_hash(options_.seed) % failed_logins_.size()];
    if (!failures.take(kFailedLoginsPerMinute, visit.now, kFailedLoginPeriod)) {
        Response response = response_of(
            {Code::ResourceExhausted,
             "too many failed logins from this address; wait a few seconds and try again"});
        response.headers =
            fmt::format("Retry-After: {}\r\n",
                        std::chrono::seconds(kFailedLoginPeriod).count() / kFailedLoginsPerMinute);
        return response;
    }
    const std::string peer = visit.peer.text();
    const auto holder = fits_metadata(*token) ? options_.holder_of(*token) : std::nullopt;
    if (!holder) {
        options_.note({"", peer, "console login", kBadToken});
        return response_of({Code::Unauthenticated, kBadToken});
    }
    failures.give_back(kFailedLoginsPerMinute, kFailedLoginPeriod);
    // A second tab that logs in with the same token must not end the session of the first.
    Session* session = session_of(visit);
    if (session == nullptr || !same_secret(session->token, *token)) {
        if (session != nullptr) static_cast<void>(log_out(visit));
        const Result<Session*> opened = sessions_.open(*token, holder->who, visit.now);
        if (!opened.ok()) {
            options_.note({holder->who, peer, "console login", opened.error().message});
            return response_of({Code::ResourceExhausted, opened.error().message});
        }
        session = *opened;
    }
    session->last_used = visit.now;
    options_.note({holder->who, peer, "console login", "done"});
    return {.body = json_object(
                {{"who", holder->who}, {"role", holder->role}, {"csrf", session->csrf}}),
            .headers = set_cookie(visit, session->id)};
}

Response Router::log_out(const Visit& visit) {
    if (const Session* session = session_of(visit)) {
        options_.note({session->who, visit.peer.text(), "console logout", "done"});
        sessions_.close(session->number);
    }
    return {.body = "{}", .headers = set_cookie(visit, "")};
}

Router::Decision Router::call(const Visit& visit, std::string_view name) {
    Session* session = session_of(visit);
    if (session == nullptr) return response_of({Code::Unauthenticated, kNoSession});
    if (!same_secret(session->csrf, visit.request.csrf)) {
        return response_of(
            {Code::PermissionDenied,
             "the X-CSRF-Token header is missing or belongs to another session; log in again"});
    }
    session->last_used = visit.now;
    const uint64_t number = session->number;
    std::string token = session->token;
    if (const auto over = ended(number, visit.now)) return response_of(*over);
    std::optional<Method> method = find_method(name);
    if (!method) {
        return response_of(
            {Code::NotFound, "the console does not serve this method; use quoratectl"});
    }
    Result<std::string> bytes = request_from_json(*method, visit.request.body);
    if (!bytes.ok()) return response_of({Code::InvalidArgument, bytes.error().message});
    return ApiCall{std::move(*method), std::move(*bytes), std::move(token), visit.peer.text(),
                   number};
}

Session* Router::session_of(const Visit& visit) {
    constexpr int kTriesMax = 4;  // other programs on the host can set cookies of the same name
    const std::string prefix = visit.cookie_name + "=";
    std::string_view rest = visit.request.cookie;
    for (int tries = 0; !rest.empty() && tries < kTriesMax;) {
        const std::size_t end = std::min(rest.find(';'), rest.size());
        const std::string_view pair = without_blanks(rest.substr(0, end));
        rest.remove_prefix(std::min(rest.size(), end + 1));
        if (!pair.starts_with(prefix)) continue;
        if (Session* found = sessions_.find(pair.substr(prefix.size()), visit.now)) return found;
        ++tries;
    }
    return nullptr;
}

std::string Router::set_cookie(const Visit& visit, std::string_view value) const {
    return fmt::format("Set-Cookie: {}={}; Path=/; HttpOnly; SameSite=Strict{}{}\r\n",
                       visit.cookie_name, value, options_.tls ? "; Secure" : "",
                       value.empty() ? "; Max-Age=0" : "");
}

}  // namespace quorate::broker::console
