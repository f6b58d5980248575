#include "broker/connector/oauth/token_source.h"

#include <algorithm>

#include "broker/connector/template/json_document.h"
#include "proto/base/base64.h"
#include "proto/base/hex.h"
#include "proto/base/number.h"

namespace quorate::broker::connector {
namespace {

constexpr std::size_t kTokenAnswerBytesMax = std::size_t{64} << 10U;
// For a provider that does not say. A token that ends earlier is refused, and then forgotten.
constexpr double kTokenSecondsAssumed = 300;
constexpr double kTokenSecondsMax = 86'400;
constexpr std::chrono::seconds kRenewalPauseMax{30};

std::string form_encoded(std::string_view text) {
    std::string out;
    append_percent_encoded(out, text);
    return out;
}

void read_oauth_parameters(Section& oauth, OAuthSettings& out) {
    std::string scope;
    for (const std::string& each : oauth.texts("scope"))
        scope += (scope.empty() ? "" : " ") + each;
    if (!scope.empty()) out.parameters.emplace_back("scope", scope);
    if (oauth.has("audience")) out.parameters.emplace_back("audience", oauth.text("audience"));
    Section more = oauth.section("parameters");
    for (const std::string& name : more.keys()) {
        if (name == "client_secret") more.refuse_secret(name, "client_secret_file");
        if (name == "grant_type" || name == "client_id" || name == "scope" || name == "audience")
            more.fail(name, "oauth.parameters: " + name + " is fixed, or has a key of its own");
        out.parameters.emplace_back(name, more.text(name));
    }
}

}  // namespace

std::optional<OAuthSettings> read_oauth_settings(Section& parent) {
    using namespace std::chrono_literals;
    if (!parent.has("oauth")) return std::nullopt;
    Section oauth = parent.section("oauth");
    oauth.refuse_secret("client_secret", "client_secret_file");
    OAuthSettings out;
    out.token_url = oauth.text("token_url");
    if (origin_of_url(out.token_url).empty())
        oauth.fail("token_url", "oauth.token_url: expected an HTTP(S) URL without credentials");
    out.client_id = oauth.text("client_id");
    out.client_secret_file = oauth.text("client_secret_file");
    out.secret_in_body = oauth.choice("client_auth", {"basic", "body"}, 0) == 1;
    read_oauth_parameters(oauth, out);
    if (!out.token_url.starts_with("https:")) {
        if (oauth.has("tls")) oauth.fail("tls", "oauth.tls needs a token_url with https://");
        oauth.warn("token_url", "without https://, the client secret is sent unencrypted");
    }
    Section tls = oauth.section("tls");
    out.tls = read_tls_files(tls);
    out.proxy = read_proxy_settings(oauth);
    out.timeout = oauth.duration("timeout", {100ms, 60'000ms}, out.timeout);
    return out;
}

Result<AccessToken> read_token_answer(long status, std::string_view body,
                                      std::span<const std::string> hidden) {
    const Result<JsonDocument> json = JsonDocument::parse(body);
    const auto member = [&json](std::string_view pointer) {
        Value value = json ? json->find(pointer) : Value{};
        return value.kind == Value::Kind::Null ? std::string() : std::move(value.text);
    };
    std::string token = member("/access_token");
    std::string cause = "HTTP status " + std::to_string(status);
    if (status / 100 != 2 || token.empty()) {
        if (status / 100 == 2) cause += " without an access_token";
        if (status / 100 == 3) cause += "; redirects are not followed";
        for (const std::string_view pointer : {"/error", "/error_description"}) {
            if (const std::string text = member(pointer); !text.empty())
                cause += ": " + quote_answer(text, hidden);
        }
        return Error{ErrorCode::Unavailable, std::move(cause)};
    }
    if (!std::ranges::all_of(token, [](char c) { return c > ' ' && c <= '~'; }))
        return Error{ErrorCode::Unavailable, cause + " with an access_token that fits no header"};
    // Some providers write the number as a string.
    const double stated = parse_number<double>(member("/expires_in")).value_or(0);
    const double seconds =
        stated > 0 ? std::clamp(stated, 1.0, kTokenSecondsMax) : kTokenSecondsAssumed;
    return AccessToken{std::move(token), std::chrono::seconds(static_cast<int64_t>(seconds))};
}

Result<AccessToken> TokenSource::fetch() const {
    const Result<std::string> secret = read_credential(secrets_, settings_.client_secret_file);
    if (!secret) return secret.error();
    const std::string id = form_encoded(settings_.client_id);
    const std::string encoded = form_encoded(*secret);
    const std::string basic = encode_base64(id + ":" + encoded, Base64::Padded);
    std::vector<std::string> hidden{*secret, encoded, basic};

    HttpSender::Headers headers{{"Content-Type", "application/x-www-form-urlencoded"},
                                {"Accept", "application/json"}};
    std::string form = "grant_type=client_credentials";
    if (settings_.secret_in_body) {
        form += "&client_id=" + id + "&client_secret=" + encoded;
    } else {
        headers.emplace_back("Authorization", "Basic " + basic);
    }
    for (const auto& [name, value] : settings_.parameters)
        form += "&" + form_encoded(name) + "=" + form_encoded(value);

    pem::Mirror mirror;
    TlsFiles tls = settings_.tls;
    if (const Status read = secrets_.prepare(tls, mirror); !read) return read.error();
    Result<HttpProxy> proxy = settings_.proxy.prepare(secrets_, mirror, hidden);
    if (!proxy) return proxy.error();
    HttpSender client({std::move(tls), std::move(headers), false, settings_.timeout,
                       settings_.timeout, kTokenAnswerBytesMax, std::move(*proxy)},
                      interrupt_);
    const HttpResponse response = client.send(settings_.token_url, {}, form);
    if (response.failure) return Error{ErrorCode::Unavailable, response.cause};
    if (response.truncated && response.status / 100 == 2)
        return Error{ErrorCode::Unavailable, "the answer is larger than 64 KiB"};
    return read_token_answer(response.status, response.body, hidden);
}

Result<AccessToken> TokenSource::get() {
    // The lifetime counts from before the request, so that it never ends later than the provider's.
    if (const Clock::time_point asked = Clock::now(); token_.empty() || asked >= renew_at_) {
        Result<AccessToken> fresh = fetch();
        if (fresh) {
            failure_.clear();
            token_ = fresh->value;
            expires_at_ = asked + fresh->lifetime;
            renew_at_ = asked + fresh->lifetime * 3 / 4;
            return fresh;
        }
        failure_ = "no OAuth token from " +
                   settings_.proxy.route_to(origin_of_url(settings_.token_url)) + ": " +
                   fresh.error().message;
        // Otherwise each call would wait for a provider that is down.
        const Clock::time_point now = Clock::now();
        renew_at_ = now + std::min<Clock::duration>(kRenewalPauseMax, (expires_at_ - now) / 2);
        if (now >= expires_at_) forget();
        if (token_.empty()) return Error{fresh.error().code, failure_};
    }
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(expires_at_ - Clock::now());
    return AccessToken{token_, std::max(left, std::chrono::milliseconds(1))};
}

}  // namespace quorate::broker::connector
