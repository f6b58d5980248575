#include "broker/auth/token_verifier.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <optional>
#include <set>
#include <utility>

#include <nlohmann/json.hpp>

#include "broker/auth/base64.h"
#include "broker/auth/secret.h"
#include "proto/base/hash.h"
#include "proto/base/text.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using nlohmann::json;

constexpr std::size_t kKeysBytesMax = 1U << 20;
constexpr std::size_t kNameBytesMax = 1024;
constexpr std::size_t kHeaderBytesMax = 4096;  // read before anybody has signed it
constexpr std::size_t kGroupsMax = 64;
constexpr std::size_t kFiltersMax = 256;
// Clocks of issuers that are a little ahead.
constexpr double kAheadSecondsMax = 60;
// Far enough for any token, near enough for the sums of times: a hundred years.
constexpr double kLifeSecondsMax = 100.0 * 365 * 86'400;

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

// A JSON object in Base64; null when it is anything else, or names a member twice: two readers
// could then see two tokens.
json object_of(std::string_view part) {
    const auto text = decode_base64(part, Base64::Url);
    if (!text) return nullptr;
    std::vector<std::set<std::string>> names;
    bool twice = false;
    json parsed = json::parse(
        *text,
        [&](int, json::parse_event_t event, json& at) {
            if (event == json::parse_event_t::object_start) names.emplace_back();
            if (event == json::parse_event_t::object_end) names.pop_back();
            if (event == json::parse_event_t::key) {
                twice = !names.back().insert(at.get<std::string>()).second || twice;
            }
            return true;
        },
        false);
    return twice || !parsed.is_object() ? json(nullptr) : parsed;
}

std::optional<double> seconds_of(const json& claims, const char* name) {
    const auto found = claims.find(name);
    if (found == claims.end() || !found->is_number()) return std::nullopt;
    const auto value = found->get<double>();
    return std::isfinite(value) ? std::optional(value) : std::nullopt;
}

std::string_view text_of(const json& claims, const std::string& name) {
    const auto found = claims.find(name);
    if (found == claims.end() || !found->is_string()) return {};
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

std::optional<std::vector<std::string>> groups_of(const json& claims, const std::string& name) {
    std::vector<std::string> groups;
    const auto found = name.empty() ? claims.end() : claims.find(name);
    if (found == claims.end()) return groups;
    if (!found->is_array() || found->size() > kGroupsMax) return std::nullopt;
    for (const json& each : *found) {
        if (!each.is_string() ||
            !is_printable_name(each.get_ref<const std::string&>(), kNameBytesMax))
            return std::nullopt;
        groups.push_back(each.get<std::string>());
    }
    return groups;
}

// A list of Topic Filters; nothing when it is anything else. One that is missing has none.
std::optional<std::vector<std::string>> filters_of(const json& access, const char* name) {
    std::vector<std::string> filters;
    const auto found = access.find(name);
    if (found == access.end()) return filters;
    if (!found->is_array() || found->size() > kFiltersMax) return std::nullopt;
    for (const json& each : *found) {
        if (!each.is_string() || !mqtt::valid_topic_filter(each.get_ref<const std::string&>())) {
            return std::nullopt;
        }
        filters.push_back(each.get<std::string>());
    }
    return filters;
}

// Null when it is malformed.
std::shared_ptr<const TokenAccess> access_of(const json& claims, const std::string& name) {
    const auto found = claims.find(name);
    if (found == claims.end()) return std::make_shared<const TokenAccess>();
    if (!found->is_object()) return nullptr;
    auto publish = filters_of(*found, "publish");
    auto subscribe = filters_of(*found, "subscribe");
    if (!publish || !subscribe) return nullptr;
    return std::make_shared<const TokenAccess>(
        TokenAccess{std::move(*publish), std::move(*subscribe)});
}

}  // namespace

Result<TokenVerifier> TokenVerifier::load(const TokenOptions& options) {
    const Result<std::string> keys = read_secret_file(options.keys_file, kKeysBytesMax);
    if (!keys) return keys.error();
    return make(options, *keys);
}

Result<TokenVerifier> TokenVerifier::make(const TokenOptions& options, std::string_view keys) {
    Result<TokenKeys> parsed = TokenKeys::parse(keys, options.keys_file);
    if (!parsed) return parsed.error();
    return TokenVerifier(options, std::move(parsed).value());
}

bool TokenVerifier::is_token(std::string_view password) {
    const auto parts = split(password);
    const auto header = parts ? decode_base64(parts->header, Base64::Url) : std::nullopt;
    return header && header->starts_with('{');
}

uint64_t TokenVerifier::entry_of(const TokenKey& key) const {
    uint64_t entry = key.mark;
    for (const std::string* text :
         {&options_.issuer, &options_.audience, &options_.username_claim, &options_.client_id_claim,
          &options_.groups_claim, &options_.access_claim}) {
        entry = hash64(*text, entry);
    }
    return entry;
}

bool TokenVerifier::holds(uint64_t entry) const {
    return std::ranges::any_of(keys_.all(),
                               [&](const TokenKey& key) { return entry_of(key) == entry; });
}

std::unique_ptr<const Proof> TokenVerifier::verify(std::string_view token,
                                                   std::string_view client_id, const Moment& now,
                                                   const char*& why) const {
    const auto refuse = [&why](const char* reason) {
        why = reason;
        return nullptr;
    };
    const auto parts = split(token);
    const json header =
        parts && parts->header.size() <= kHeaderBytesMax ? object_of(parts->header) : json(nullptr);
    const auto signature = parts ? decode_base64(parts->signature, Base64::Url) : std::nullopt;
    if (!header.is_object() || !signature) return refuse("the JWT is malformed");
    if (header.contains("crit")) return refuse("the JWT has an unsupported crit header");
    const TokenKey* const signer = keys_.verify(
        {text_of(header, "alg"), text_of(header, "kid"), parts->signed_text, *signature});
    if (signer == nullptr) return refuse("the JWT is not signed by a known key");
    const json claims = object_of(parts->claims);
    if (!claims.is_object()) return refuse("the JWT is malformed");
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
    if (!for_audience(claims, options_.audience))
        return refuse("the JWT has the wrong audience (aud)");
    if (!options_.client_id_claim.empty() &&
        (client_id.empty() || text_of(claims, options_.client_id_claim) != client_id)) {
        return refuse("the JWT is for another client ID");
    }
    auto proof = std::make_unique<Proof>();
    proof->username = text_of(claims, options_.username_claim);
    auto groups = groups_of(claims, options_.groups_claim);
    if (!is_printable_name(proof->username, kNameBytesMax) || !groups)
        return refuse("the JWT has a missing or invalid user or groups claim");
    proof->groups = std::move(*groups);
    if (!options_.access_claim.empty()) {
        proof->access = access_of(claims, options_.access_claim);
        if (proof->access == nullptr) return refuse("the JWT has a malformed ACL claim");
    }
    proof->ends_at = now.loop + std::chrono::milliseconds(static_cast<int64_t>(
                                    1000 * std::min(*expires - wall, kLifeSecondsMax)));
    proof->method = AuthMethod::Jwt;
    proof->entry = entry_of(*signer);
    return proof;
}

}  // namespace quorate::broker
