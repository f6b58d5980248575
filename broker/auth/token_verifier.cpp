#include "broker/auth/token_verifier.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include <nlohmann/json.hpp>

#include "broker/access/client_rules.h"
#include "proto/base/base64.h"
#include "proto/base/hash.h"
#include "proto/base/json_keys.h"
#include "proto/base/json_text.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

using nlohmann::json;

constexpr std::size_t kNameBytesMax = 1024;
constexpr std::size_t kHeaderBytesMax = 4096;  // read before anybody has signed it
constexpr std::size_t kGroupsMax = 1024;
// Clocks of issuers that are a little ahead.
constexpr double kAheadSecondsMax = 60;
// Far enough for any token, near enough for the sums of times: a hundred years.
constexpr double kLifeSecondsMax = 100.0 * 365 * 86'400;

constexpr const char* kMalformed = "the JWT is malformed";
constexpr const char* kBadIdentity = "the JWT has a missing or invalid user or groups claim";
// Reasons are literals, since they outlive the call.
constexpr const char* kLongHeader = "the JWT header is longer than the limit of 4096 bytes";
constexpr const char* kTooDeep = "the JWT is nested deeper than the limit of 64 levels";
constexpr const char* kTooManyGroups = "the JWT has more groups than the limit of 1024";
constexpr const char* kTooManyFilters = "the JWT has more topic filters than the limit of 256";
static_assert(kJsonNestingMax == 64, "kTooDeep names it");

struct Parts {
    std::string_view header;
    std::string_view claims;
    std::string_view signature;
    std::string_view signed_text;
};

std::optional<Parts> split(std::string_view token) {
    const std::size_t first = token.find('.');
    const std::size_t second = first == std::string_view::npos ? first : token.find('.', first + 1);
    if (second == std::string_view::npos || token.find('.', second + 1) != std::string_view::npos) {
        return std::nullopt;
    }
    return Parts{token.substr(0, first), token.substr(first + 1, second - first - 1),
                 token.substr(second + 1), token.substr(0, second)};
}

// A JSON object in Base64; null, and `why`, when it is anything else, or names a member twice: two
// readers could then see two tokens.
json object_of(std::string_view part, const char*& why) {
    why = kMalformed;
    const auto text = decode_base64(part, Base64::Url);
    if (!text) return nullptr;
    if (!check_json(*text, {}).ok()) {
        if (check_json(*text, {}, SIZE_MAX).ok()) why = kTooDeep;
        return nullptr;
    }
    json parsed = json::parse(*text, nullptr, false);
    if (!parsed.is_object() || repeated_json_key(*text)) return nullptr;
    return parsed;
}

json header_of(const Parts& parts, const char*& why) {
    if (parts.header.size() <= kHeaderBytesMax) return object_of(parts.header, why);
    why = kLongHeader;
    return nullptr;
}

// Null: there is none. Names may contain dots themselves, as URLs and client IDs do, so at each
// level the longest name that leads to a value wins.
const json* find_claim(const json& within, std::string_view path) {
    for (std::size_t end = path.size(); end != 0 && end != std::string_view::npos;
         end = path.rfind('.', end - 1)) {
        const auto member = within.find(std::string(path.substr(0, end)));
        if (member == within.end()) continue;
        if (end == path.size()) return &*member;
        if (const json* const nested = find_claim(*member, path.substr(end + 1))) return nested;
    }
    return nullptr;
}

std::optional<double> seconds_of(const json& claims, const char* name) {
    const auto found = claims.find(name);
    if (found == claims.end() || !found->is_number()) return std::nullopt;
    const auto value = found->get<double>();
    return std::isfinite(value) ? std::optional(value) : std::nullopt;
}

std::string_view text_of(const json& claims, std::string_view name) {
    const json* const found = find_claim(claims, name);
    if (found == nullptr || !found->is_string()) return {};
    return found->get_ref<const std::string&>();
}

// `aud` is a text or a list of texts.
bool for_audience(const json& claims, const std::string& wanted) {
    const auto found = claims.find("aud");
    if (found == claims.end()) return wanted.empty();
    if (wanted.empty()) return false;  // RFC 7519 §4.1.3: it is for somebody else
    if (found->is_string()) return found->get_ref<const std::string&>() == wanted;
    return found->is_array() && std::ranges::any_of(*found, [&](const json& each) {
               return each.is_string() && each.get_ref<const std::string&>() == wanted;
           });
}

// Whether the issuer left the groups out and points to where they can be looked up (OpenID Connect
// Core §5.6.2), as Entra ID does beyond 200. Taken for none, they would escape their deny rules.
bool groups_withheld(const json& claims, const std::string& name) {
    if (const auto elsewhere = claims.find("_claim_names"); elsewhere != claims.end()) {
        if (elsewhere->contains(name) || elsewhere->contains(name.substr(0, name.find('.'))))
            return true;
    }
    const auto marker = claims.find("hasgroups");
    return name == "groups" && !claims.contains(name) && marker != claims.end() &&
           (*marker == true || *marker == "true");
}

// Zitadel maps each role to the organizations that grant it. Other objects are no roles:
// {"admin": false} and Keycloak's {"roles": [...]} must not become groups by their keys.
bool is_role_map(const json& claim) {
    return std::all_of(claim.begin(), claim.end(),
                       [](const json& each) { return each.is_object() || each == true; });
}

// Why the token is refused; null: `groups` has them.
const char* read_groups(const json& claims, const TokenOptions& options,
                        std::vector<std::string>& groups) {
    const std::string& name = options.groups_claim;
    if (name.empty()) return nullptr;
    if (groups_withheld(claims, name)) groups.emplace_back(kUnknownGroups);
    const json* const found = find_claim(claims, name);
    if (found == nullptr) return nullptr;
    if (found->is_object() && !is_role_map(*found)) return kBadIdentity;
    if (found->size() > kGroupsMax) return kTooManyGroups;
    std::vector<std::string_view> names;
    // A single value iterates as a list of itself, and null as an empty list.
    for (auto each = found->begin(); each != found->end(); ++each) {
        if (!found->is_object() && !each->is_string()) return kBadIdentity;
        names.emplace_back(found->is_object() ? each.key() : each->get_ref<const std::string&>());
    }
    if (options.split_groups && found->is_string()) names = split_fields(names.front(), ' ');
    std::erase(names, std::string_view());
    if (names.size() > kGroupsMax) return kTooManyGroups;
    for (const std::string_view group : names) {
        if (!is_printable_name(group, kNameBytesMax)) return kBadIdentity;
        groups.emplace_back(group);
    }
    return nullptr;
}

// Whether a claim is this text, boolean or whole number, or is a list that has it.
bool claim_has(const json* claim, std::string_view value) {
    if (claim == nullptr || claim->is_object()) return false;
    return std::any_of(claim->begin(), claim->end(), [value](const json& each) {
        if (each.is_string()) return each.get_ref<const std::string&>() == value;
        return (each.is_boolean() || each.is_number_integer()) && each.dump() == value;
    });
}

bool has_required_claims(const json& claims, const TokenOptions& options,
                         const std::vector<std::string>& groups) {
    std::map<std::string_view, bool> met;
    for (const std::string_view required : options.required_claims) {
        const std::string_view name = required.substr(0, required.find('='));
        const std::string_view value = required.substr(std::min(name.size() + 1, required.size()));
        // The groups claim is read as it is for rules, so that one scope or role can be required.
        met[name] = met[name] ||
                    (name == options.groups_claim ? std::ranges::find(groups, value) != groups.end()
                                                  : claim_has(find_claim(claims, name), value));
    }
    return std::ranges::all_of(met, [](const auto& each) { return each.second; });
}

// Null, and `why`, when it is malformed.
std::shared_ptr<const ClientRules> access_of(const json& claims, const std::string& name,
                                             const char*& why) {
    why = "the JWT has a malformed ACL claim";
    const json* const found = find_claim(claims, name);
    if (found == nullptr) return std::make_shared<const ClientRules>();
    auto rules = read_client_rules(*found, RightsSource::Token);
    if (rules) return std::move(rules).value();
    if (rules.error().code == ErrorCode::LimitExceeded) why = kTooManyFilters;
    return nullptr;
}

}  // namespace

Result<TokenVerifier> TokenVerifier::load(const TokenOptions& options) {
    Result<TokenKeys> keys = TokenKeys::load(options.keys_file);
    if (!keys) return keys.error();
    return TokenVerifier(options, std::move(keys).value());
}

Result<TokenVerifier> TokenVerifier::make(const TokenOptions& options, std::string_view keys) {
    Result<TokenKeys> parsed = TokenKeys::parse(keys, options.keys_file);
    if (!parsed) return parsed.error();
    return TokenVerifier(options, std::move(parsed).value());
}

std::string TokenVerifier::unknown_key_id(std::string_view token) const {
    const auto parts = split(token);
    if (!parts) return {};
    const char* why = "";
    const json header = header_of(*parts, why);
    const std::string_view id = text_of(header, "kid");
    return keys_.has_id(id) ? std::string() : std::string(id);
}

bool TokenVerifier::is_token(std::string_view password) {
    const auto parts = split(password);
    const auto header = parts ? decode_base64(parts->header, Base64::Url) : std::nullopt;
    return header && header->starts_with('{');
}

uint64_t TokenVerifier::entry_of(uint64_t key_mark) const {
    uint64_t entry = key_mark;
    for (const std::string* text :
         {&options_.issuer, &options_.audience, &options_.username_claim, &options_.client_id_claim,
          &options_.groups_claim, &options_.access_claim}) {
        entry = hash64(*text, entry);
    }
    // Only if they are set, since stored wills hold entries from before these options.
    if (options_.split_groups) entry = hash64("split", entry);
    if (!options_.tenant_claim.empty()) entry = hash64(options_.tenant_claim, entry);
    for (const std::string& required : options_.required_claims)
        entry = hash64(required, entry);
    return entry;
}

bool TokenVerifier::holds(uint64_t entry) const {
    return std::ranges::any_of(keys_.all(), [&](const TokenKey& key) {
        return entry_of(key.mark) == entry || entry_of(key.text_mark) == entry;
    });
}

std::unique_ptr<const Proof> TokenVerifier::verify(std::string_view token,
                                                   std::string_view client_id, const Moment& now,
                                                   const char*& why) const {
    const auto refuse = [&why](const char* reason) {
        why = reason;
        return nullptr;
    };
    const auto parts = split(token);
    const auto signature = parts ? decode_base64(parts->signature, Base64::Url) : std::nullopt;
    if (!parts || !signature) return refuse(kMalformed);
    const json header = header_of(*parts, why);
    if (!header.is_object()) return nullptr;
    if (header.contains("crit")) return refuse("the JWT has an unsupported crit header");
    const TokenKey* const signer = keys_.verify(
        {text_of(header, "alg"), text_of(header, "kid"), parts->signed_text, *signature});
    if (signer == nullptr) return refuse(kUnknownSigner);
    const json claims = object_of(parts->claims, why);
    if (!claims.is_object()) return nullptr;
    const double wall = static_cast<double>(now.wall.count()) / 1000;
    const auto expires = seconds_of(claims, "exp");
    if (!expires) return refuse("the JWT has no valid exp claim");
    if (*expires <= wall) return refuse("the JWT has expired");
    if (claims.contains("nbf") &&
        seconds_of(claims, "nbf").value_or(HUGE_VAL) > wall + kAheadSecondsMax) {
        return refuse("the JWT is not valid yet (nbf)");
    }
    if (!options_.issuer.empty() && text_of(claims, "iss") != options_.issuer) {
        return refuse("the JWT has the wrong issuer (iss)");
    }
    if (!options_.device_audience.empty() && for_audience(claims, options_.device_audience))
        return refuse("the JWT is a device's, because its audience (aud) has auth.jwt.audience");
    if (!for_audience(claims, options_.audience))
        return refuse("the JWT has the wrong audience (aud)");
    if (!options_.client_id_claim.empty() &&
        (client_id.empty() || text_of(claims, options_.client_id_claim) != client_id)) {
        return refuse("the JWT is for another client ID");
    }
    auto proof = std::make_unique<Proof>();
    proof->username = text_of(claims, options_.username_claim);
    if (!is_printable_name(proof->username, kNameBytesMax)) return refuse(kBadIdentity);
    if (const char* const fault = read_groups(claims, options_, proof->groups))
        return refuse(fault);
    if (!has_required_claims(claims, options_, proof->groups))
        return refuse("the JWT lacks a value that auth.jwt.required_claims asks for");
    if (!options_.tenant_claim.empty()) {
        proof->tenant = text_of(claims, options_.tenant_claim);
        if (proof->tenant.empty())
            return refuse("the JWT has no text in the claim of auth.jwt.tenant_claim");
    }
    if (!options_.access_claim.empty()) {
        proof->access = access_of(claims, options_.access_claim, why);
        if (proof->access == nullptr) return nullptr;
    }
    proof->ends_at = now.loop + std::chrono::milliseconds(static_cast<int64_t>(
                                    1000 * std::min(*expires - wall, kLifeSecondsMax)));
    proof->method = AuthMethod::Jwt;
    const std::string& used = options_.access_claim;
    proof->unused_acl_claim = claims.contains("acl") && used != "acl" && !used.starts_with("acl.");
    proof->entry = entry_of(signer->mark);
    return proof;
}

}  // namespace quorate::broker
