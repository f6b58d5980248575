#include "broker/connector/opcua/endpoint_choice.h"

#include <array>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/connector/api/dead_letter.h"

namespace quorate::broker::connector::opcua {
namespace {

std::optional<Policy> token_policy_of(const std::string& uri) {
    using enum Policy;
    // Both encrypt a password with RSA-OAEP, and a login names only that algorithm.
    if (uri == "http://opcfoundation.org/UA/SecurityPolicy#Basic256") return Basic256Sha256;
    for (const Policy policy :
         {Basic256Sha256, Aes128Sha256RsaOaep, Aes256Sha256RsaPss, None, Basic128Rsa15}) {
        if (uri == policy_uri(policy)) return policy;
    }
    return std::nullopt;
}

std::string policy_name(std::string_view uri) {
    return printable(uri.substr(uri.rfind('#') + 1), 40);
}

std::string security_name(std::string_view uri, SecurityMode mode) {
    if (mode == SecurityMode::None) return "none";
    return policy_name(uri) +
           (mode == SecurityMode::Sign ? " with sign" : " with sign_and_encrypt");
}

Result<EndpointChoice> choose_token(const ServerSettings& settings, const Endpoint& endpoint) {
    const bool anonymous = settings.user.empty();
    const auto kind = anonymous ? TokenPolicy::Kind::Anonymous : TokenPolicy::Kind::UserName;
    Result<EndpointChoice> found =
        Error{ErrorCode::NotAuthorized, anonymous ? "the server takes no anonymous login; set user"
                                                  : "the server takes no login with a password"};
    for (const TokenPolicy& token : endpoint.tokens) {
        if (token.kind != kind) continue;
        if (anonymous) return EndpointChoice{endpoint.certificate, token.id};
        const std::string& uri = token.policy.empty() ? endpoint.policy : token.policy;
        const std::optional<Policy> policy = token_policy_of(uri);
        if (policy && *policy != Policy::None && *policy != Policy::Basic128Rsa15)
            return EndpointChoice{endpoint.certificate, token.id, *policy};
        if (found.ok()) continue;
        if (!policy) {
            found = Error{ErrorCode::NotAuthorized,
                          fmt::format("the server wants the password encrypted with {}, which is "
                                      "not supported",
                                      policy_name(uri))};
        } else if (endpoint.mode == SecurityMode::SignAndEncrypt || settings.plain_password) {
            found = EndpointChoice{endpoint.certificate, token.id, *policy};
        } else {
            found =
                Error{ErrorCode::NotAuthorized,
                      fmt::format("the server wants the password {}; use the mode "
                                  "sign_and_encrypt, or set plain_password: true",
                                  *policy == Policy::None ? "unencrypted" : "weakly encrypted")};
        }
    }
    return found;
}

}  // namespace

std::string policy_uri(Policy policy) {
    constexpr std::array kNames{"Basic256Sha256", "Aes128_Sha256_RsaOaep", "Aes256_Sha256_RsaPss",
                                "None", "Basic128Rsa15"};
    return std::string("http://opcfoundation.org/UA/SecurityPolicy#") +
           kNames[static_cast<std::size_t>(policy)];
}

Result<EndpointChoice> choose_endpoint(const ServerSettings& settings,
                                       const std::vector<Endpoint>& endpoints) {
    constexpr std::size_t kShownMax = 12;
    const std::string wanted = policy_uri(settings.security.policy);
    std::set<std::string> offered;
    std::optional<Error> refusal;
    for (const Endpoint& endpoint : endpoints) {
        if (endpoint.policy == wanted && endpoint.mode == settings.security.mode) {
            Result<EndpointChoice> choice = choose_token(settings, endpoint);
            if (choice.ok()) return choice;
            refusal = choice.error();
        } else if (endpoint.mode != SecurityMode::Invalid && offered.size() < kShownMax) {
            offered.insert(security_name(endpoint.policy, endpoint.mode));
        }
    }
    if (refusal) return *refusal;
    if (offered.empty()) offered.insert("no endpoint");
    return Error{
        ErrorCode::NotAuthorized,
        fmt::format("the server does not offer the security {}; it offers {}",
                    security_name(wanted, settings.security.mode), fmt::join(offered, ", "))};
}

}  // namespace quorate::broker::connector::opcua
