#include "broker/server/admin_jwt.h"

#include <algorithm>
#include <future>
#include <utility>

#include <fmt/format.h>

#include "broker/security/public_issuer.h"
#include "proto/base/environment.h"

namespace quorate::broker {
namespace {

struct KeyFiles {
    TokenKeys keys;  // none if they are behind a URL
    std::string ca;
};

KeyFiles read_key_files(const JwtConfig& jwt, std::vector<ConfigProblem>& problems) {
    const bool url = KeyUrl::is_url(jwt.keys);
    Result<TokenKeys> keys = url ? TokenKeys() : TokenKeys::load(jwt.keys);
    Result<std::string> ca = jwt.ca.empty() ? std::string() : read_jwks_ca(jwt.ca);
    if (url && !KeyUrl::is_safe(jwt.keys))
        problems.push_back({"admin.jwt.keys", "expected an https JWKS URL without credentials"});
    if (!keys) problems.push_back({"admin.jwt.keys", keys.error().message});
    if (!ca) problems.push_back({"admin.jwt.ca", ca.error().message});
    return keys && ca ? KeyFiles{std::move(keys).value(), std::move(ca).value()} : KeyFiles{};
}

}  // namespace

void AdminJwt::check(const Config& config, std::vector<ConfigProblem>& problems) {
    const JwtConfig& jwt = config.admin.jwt;
    if (jwt.keys.empty()) return;
    const KeyFiles files = read_key_files(jwt, problems);
    for (const std::string& skipped : files.keys.skipped())
        problems.push_back({"admin.jwt.keys", skipped, "", true});
    if (!jwt.ca.empty() && !KeyUrl::is_url(jwt.keys))
        problems.push_back({"admin.jwt.ca", "has no effect without a JWKS URL", "", true});
    check_public_admin_issuer(jwt, problems);
}

Status AdminJwt::reload(const Config& config) {
    std::vector<ConfigProblem> problems;
    KeyFiles files = read_key_files(options_, problems);
    const bool url = KeyUrl::is_url(options_.keys);
    {
        const std::lock_guard lock(mutex_);
        files_stale_ = !problems.empty();
        if (url || files_stale_) files.keys = verifier_->keys();
        verifier_ = std::make_shared<const TokenVerifier>(
            TokenOptions{.issuer = options_.issuer,
                         .audience = options_.audience,
                         .username_claim = options_.username_claim,
                         .groups_claim = options_.groups_claim,
                         .device_audience = config.auth.jwt.audience},
            std::move(files.keys));
    }
    if (!problems.empty()) {
        const std::string error = problems.front().option + ": " + problems.front().expected;
        log_.error({"admin_jwt_reload_failed", "admin JWT reload failed; keeping the old keys"},
                   {{"error", error}});
        return Error{ErrorCode::InvalidArgument, error};
    }
    if (url) key_url_.watch({.url = options_.keys, .ca = files.ca, .section = "admin.jwt"});
    return {};
}

bool AdminJwt::stale() const {
    const std::lock_guard lock(mutex_);
    return files_stale_ || !fetch_failure_.empty();
}

AdminLogin AdminJwt::log_in(std::string_view token, bool may_wait) {
    std::string unknown_key;
    AdminLogin login = verify(token, unknown_key);
    if (unknown_key.empty()) return login;
    if (ask_for_key(unknown_key, may_wait)) return verify(token, unknown_key);
    return {.verdict = AdminLogin::Verdict::Unavailable,
            .refusal = "the JWT names a key that is being fetched from admin.jwt.keys; try again"};
}

AdminLogin AdminJwt::verify(std::string_view token, std::string& unknown_key) const {
    std::unique_lock lock(mutex_);
    const auto verifier = verifier_;
    const bool url = KeyUrl::is_url(options_.keys);
    const bool keys_missing = url && (fetched_ == nullptr || !fetch_failure_.empty());
    lock.unlock();
    const char* why = "";
    if (auto proof = verifier->verify(token, "", {SystemClock().wall()}, why)) return admit(*proof);
    const bool unknown_signer = std::string_view(why) == TokenVerifier::kUnknownSigner;
    if (unknown_signer && url) unknown_key = verifier->unknown_key_id(token);
    if (!unknown_signer || !keys_missing) return {.refusal = fmt::format("{}; see admin.jwt", why)};
    // The cause stays in the log, since the caller has not proved anything.
    return {.verdict = AdminLogin::Verdict::Unavailable,
            .refusal =
                "the JWT's key is unknown, and admin.jwt.keys has not been fetched; see "
                "the node's log, or use an admin token"};
}

AdminLogin AdminJwt::admit(const Proof& proof) const {
    const auto granted = [&](AdminRole role) {
        return std::ranges::any_of(proof.groups, [&](const std::string& group) {
            return group != kUnknownGroups &&
                   std::ranges::count(roles_, fmt::format("{}={}", to_string(role), group)) > 0;
        });
    };
    AdminLogin login{AdminLogin::Verdict::Accepted, "jwt " + proof.username};
    using enum AdminRole;
    for (const AdminRole role : {Admin, Operate, Inspect, Read}) {
        if (!granted(role)) continue;
        login.role = role == Operate && granted(Inspect) ? InspectAndOperate : role;
        return login;
    }
    const bool withheld = std::ranges::count(proof.groups, kUnknownGroups) > 0;
    login.verdict = AdminLogin::Verdict::NoRole;
    login.refusal = fmt::format(
        "{} has no role: the claim \"{}\" of the JWT {}", login.who, options_.groups_claim,
        withheld               ? "was left out by the issuer, because the user has too many groups"
        : proof.groups.empty() ? "is missing or empty; see admin.jwt.groups_claim"
                               : "has none of the groups in admin.jwt.roles");
    return login;
}

bool AdminJwt::ask_for_key(const std::string& id, bool may_wait) {
    std::unique_lock lock(mutex_);
    if (!fetch_failure_.empty()) return true;  // it is repeated in any case
    const bool absent = id == absent_key_;
    if (waiters_ == kWaitersMax) return absent;
    ++waiters_;
    lock.unlock();
    const auto fetched = std::make_shared<std::promise<void>>();
    const std::future<void> done = fetched->get_future();
    // Never refused, since KeyUrl takes more waiters than this class.
    static_cast<void>(key_url_.demand(id, [fetched](bool) { fetched->set_value(); }));
    const auto wait = may_wait ? kWaitMax : std::chrono::seconds(0);
    return done.wait_for(wait) == std::future_status::ready || absent;
}

void AdminJwt::follow_url() {
    const std::lock_guard lock(mutex_);
    // Before the keys are taken, so that these are at least as new as what they waited for.
    const std::vector<KeyUrl::Waiter> served = key_url_.take_served();
    const std::string failure = key_url_.failure();
    if (std::exchange(fetch_failure_, failure) != failure && !failure.empty()) {
        log_.error({"admin_jwks_fetch_failed", "admin JWKS fetch failed; keeping the old keys"},
                   {{"error", failure}});
    }
    if (const auto keys = key_url_.keys(); keys != nullptr && keys != fetched_) {
        for (const std::string& skipped : keys->skipped()) {
            log_.warn({"admin_jwks_key_skipped", "a key of the admin JWKS cannot be used"},
                      {{"detail", skipped}});
        }
        fetched_ = keys;
        verifier_ = std::make_shared<const TokenVerifier>(verifier_->with(*keys));
    }
    for (const KeyUrl::Waiter& waiter : served) {
        if (!verifier_->keys().has_id(waiter.key_id)) absent_key_ = waiter.key_id;
        --waiters_;
        waiter.resume(waiter.answered);
    }
}

}  // namespace quorate::broker
