#include "broker/security/public_issuer.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "broker/security/access_file.h"
#include "proto/base/ascii.h"
#include "proto/base/text.h"

namespace quorate::broker {
namespace {

struct PublicIssuer {
    std::string_view name;
    std::string_view issuer;  // empty: each tenant has its own, and only the keys are shared
    std::string_view keys;    // a pattern
};

constexpr std::array<PublicIssuer, 6> kPublicIssuers{{
    {"Google", "https://accounts.google.com", "https://www.googleapis.com/oauth2/*"},
    {"Google", "accounts.google.com", "https://www.googleapis.com/oauth2/*"},
    {"GitHub Actions", "https://token.actions.githubusercontent.com",
     "https://token.actions.githubusercontent.com/*"},
    {"GitLab.com", "https://gitlab.com", "https://gitlab.com/*"},
    {"Microsoft Entra ID", "", "https://login.microsoftonline.com/*"},
    {"Microsoft Entra ID", "", "https://login.windows.net/*"},
}};

// Null: none that is known. An issuer that is set decides, since it may narrow shared keys.
const PublicIssuer* public_issuer_of(const JwtConfig& jwt) {
    const std::string keys = lower_case(jwt.keys);
    const auto* const found = std::ranges::find_if(kPublicIssuers, [&](const PublicIssuer& each) {
        return jwt.issuer.empty() ? matches_pattern(each.keys, keys) : each.issuer == jwt.issuer;
    });
    return found == kPublicIssuers.end() ? nullptr : found;
}

// Whether a user whom no rule names may use a topic that no rule names. `rules` may be null.
bool open_to_any_account(const Config& config, const ListenerConfig& listener,
                         const AccessRules* rules) {
    const std::vector<AuthMethodOption> methods = config.auth_methods(listener);
    if (std::ranges::count(methods, AuthMethodOption::Jwt) == 0) return false;
    const bool hook_decides =
        config.auth.hook.checks_access() && std::ranges::count(methods, AuthMethodOption::Hook) > 0;
    if (rules == nullptr) return config.auth.jwt.access_claim.empty() && !hook_decides;
    const std::string url = listener.url.text();
    Principal account;
    account.username = "any-account";
    account.client_id = "any-client";
    account.listener = url;
    constexpr std::string_view kTopic = "any-topic/any-level";
    return rules->decide(account, kTopic, kAllPublish).allowed ||
           rules->decide(account, kTopic, kAllSubscribe).allowed;
}

}  // namespace

void check_public_issuer(const Config& config, std::vector<ConfigProblem>& problems) {
    const PublicIssuer* const issuer = public_issuer_of(config.auth.jwt);
    if (issuer == nullptr || !config.auth.jwt.required_claims.empty() ||
        config.auth.jwt.allow_public_issuer)
        return;
    const auto rules = load_access_rules(config);
    for (std::size_t i = 0; rules.ok() && i < config.listeners.size(); ++i) {
        const AccessRules* const own = *rules != nullptr ? (*rules)->of_listener(i) : nullptr;
        if (!open_to_any_account(config, config.listeners[i], own)) continue;
        problems.push_back(
            {"auth.jwt.keys",
             fmt::format("anybody can get a token from {}, and any such token gets every topic on "
                         "{}{}; set {}auth.jwt.required_claims, or allow only your users in an ACL "
                         "file; set auth.jwt.allow_public_issuer: true if the cluster's ACL does "
                         "that, or if every account is meant",
                         issuer->name, config.listeners[i].url.text(),
                         own == nullptr ? " unless the cluster has an ACL" : "",
                         issuer->issuer.empty() ? "auth.jwt.issuer or " : "")});
        return;
    }
}

void check_public_admin_issuer(const JwtConfig& jwt, std::vector<ConfigProblem>& problems) {
    // The issuer gives each value of these to one account, project or organization.
    constexpr auto kUniqueClaims = std::to_array<std::string_view>(
        {"sub", "email", "hd", "repository", "repository_id", "repository_owner",
         "repository_owner_id", "project_path", "project_id", "namespace_path", "namespace_id",
         "groups_direct"});
    const PublicIssuer* const issuer = public_issuer_of(jwt);
    if (issuer == nullptr || jwt.allow_public_issuer) return;
    const bool any_tenant = issuer->issuer.empty();
    if (!any_tenant && std::ranges::count(kUniqueClaims, jwt.groups_claim) > 0) return;
    problems.push_back(
        {"admin.jwt.keys",
         fmt::format("anybody can get a token from {}, and may be able to choose its claim {}; {}, "
                     "or admin.jwt.allow_public_issuer: true if nobody else can get such a claim",
                     issuer->name, jwt.groups_claim,
                     any_tenant
                         ? "set admin.jwt.issuer"
                         : "set admin.jwt.groups_claim to one that is unique, such as sub")});
}

}  // namespace quorate::broker
