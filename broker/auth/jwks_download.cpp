#include "broker/auth/jwks_download.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <utility>

#include <unistd.h>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include "broker/auth/token_keys.h"
#include "broker/http/client.h"
#include "broker/http/url.h"
#include "proto/base/text_file.h"
#include "proto/base/url_text.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kCaBytesMax = 4U << 20;
constexpr std::size_t kBearerBytesMax = 64U << 10;

// Null unless the variable names something readable, which OpenSSL treats in the same way.
const char* path_from_environment(const char* name) {
    const char* const path = std::getenv(name);
    return path != nullptr && ::access(path, R_OK) == 0 ? path : nullptr;
}

// libcurl itself reads none of these variables; the curl program does.
void trust_environment(HttpClient::Options& options) {
    for (const char* name : {"CURL_CA_BUNDLE", "SSL_CERT_FILE"}) {  // the later one wins
        if (const char* const file = path_from_environment(name)) options.system_bundle = file;
    }
    if (const char* const directory = path_from_environment("SSL_CERT_DIR"))
        options.system_directory = directory;
}

Result<HttpResponse> http_get(const JwksSource& source, const std::string& bearer,
                              std::chrono::milliseconds timeout, const std::atomic<bool>& stops) {
    const auto failed = [](std::string cause) {
        return Error{ErrorCode::Unavailable, std::move(cause)};
    };
    const auto target = http_target(source.url);
    if (!target) return failed("the URL is malformed");
    HttpClient::Options options;
    options.timeout = std::max(timeout, std::chrono::milliseconds(1));
    options.body_bytes_max = TokenKeys::kBytesMax;
    options.ca_pem = source.ca;
    trust_environment(options);
    // A proxy would answer for its own machine, and plain http would cross the network.
    options.proxy_from_environment = !target->loopback;
    HttpRequest request{.url = source.url};
    const std::string authorization = "Authorization: Bearer " + bearer;
    if (!bearer.empty()) request.headers.emplace_back(authorization);
    HttpResponse response =
        HttpClient(std::move(options)).send(request, {[&stops] { return stops.load(); }});
    if (response.truncated) {
        return failed(fmt::format("the response is larger than the limit of {} MiB",
                                  TokenKeys::kBytesMax >> 20U));
    }
    if (response.timed_out)
        return failed(fmt::format("no complete response within {} s", kJwksTimeout.count()));
    if (response.untrusted) return failed(response.cause + "; see " + source.section + ".ca");
    if (response.failure) return failed(response.cause);
    return response;
}

bool same_origin(const std::string& one, const std::string& other) {
    const auto here = http_target(one);
    const auto there = http_target(other);
    return here && there && here->origin == there->origin;
}

}  // namespace

Result<std::string> read_jwks_ca(const std::string& file) {
    Result<std::string> text = read_text_file(file, kCaBytesMax);
    if (!text) return text;
    BIO* const in = BIO_new_mem_buf(text->data(), static_cast<int>(text->size()));
    const auto no_password = [](char*, int, int, void*) { return -1; };
    std::size_t count = 0;
    ERR_clear_error();
    while (X509* const certificate = PEM_read_bio_X509_AUX(in, nullptr, no_password, nullptr)) {
        X509_free(certificate);
        ++count;
    }
    const bool ended = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    ERR_clear_error();
    BIO_free(in);
    if (ended && count > 0) return text;
    return Error{ErrorCode::InvalidArgument,
                 ended ? fmt::format("{}: expected PEM certificates", file)
                       : fmt::format("{}: certificate {} is damaged", file, count + 1)};
}

Result<std::string> read_jwks_bearer(const std::string& file) {
    Result<std::string> line = read_secret_line(file, kBearerBytesMax);
    if (!line) return line;
    const std::string_view token = trim_blanks(*line);
    if (!token.empty() && std::ranges::all_of(token, [](char c) { return c > ' ' && c <= '~'; }))
        return std::string(token);
    return Error{ErrorCode::InvalidArgument,
                 file + ": expected a token of printable ASCII without spaces on the first line"};
}

const char* redirect_fault(const std::string& from, const std::string& to) {
    const auto here = http_target(from);
    const auto there = http_target(to);
    if (!here || !there) return "it is no http or https URL without a user name or password";
    if (here->secure && !there->secure) return "it leads from https to plain http";
    if (!here->loopback && there->loopback) return "it leads from a remote server to this machine";
    if (!there->secure && !there->loopback) return "it leads to plain http on another machine";
    return nullptr;
}

// Redirects are followed here, since libcurl cannot judge each by where it comes from.
Result<std::string> download_jwks(const JwksSource& source, const std::atomic<bool>& stops) {
    using std::chrono::steady_clock;
    const auto deadline = steady_clock::now() + kJwksTimeout;
    JwksSource next = source;
    const auto failed = [&](const std::string& cause) {
        const std::string via =
            next.url == source.url ? "" : " (redirected to " + shown_url(next.url) + ")";
        return Error{ErrorCode::Unavailable,
                     fmt::format("{}{}: {}", shown_url(source.url), via, cause)};
    };
    Result<std::string> bearer = std::string();
    if (!source.bearer_file.empty()) bearer = read_jwks_bearer(source.bearer_file);
    if (!bearer) return failed("auth.jwt.bearer_file: " + bearer.error().message);
    for (int redirects = 0; redirects <= kJwksRedirectsMax; ++redirects) {
        const auto left =
            std::chrono::ceil<std::chrono::milliseconds>(deadline - steady_clock::now());
        Result<HttpResponse> response = http_get(next, *bearer, left, stops);
        if (!response) return failed(response.error().message);
        if (response->status / 100 == 2) return std::move(response->body);
        if (response->location.empty()) {
            const bool denied = source.section == "auth.jwt" &&
                                (response->status == 401 || response->status == 403);
            return failed(fmt::format("HTTP status {}{}", response->status,
                                      denied ? "; see auth.jwt.bearer_file" : ""));
        }
        if (const char* const fault = redirect_fault(next.url, response->location))
            return failed(fmt::format("refused a redirect, because {}", fault));
        // For good, or another server could choose what the token is used for on the way back.
        if (!same_origin(next.url, response->location)) bearer->clear();
        next.url = std::move(response->location);
    }
    return failed(fmt::format("more redirects than the limit of {}", kJwksRedirectsMax));
}

}  // namespace quorate::broker
