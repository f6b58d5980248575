#include "broker/frontend/session_owner.h"

#include <algorithm>

#include "broker/frontend/front_end_options.h"

namespace quorate::broker {
namespace {

// As choose_tenant() would decide. A token or the auth hook may name any tenant.
bool can_enter(const FrontEndOptions& options, std::string_view user, Login login,
               std::size_t listener, std::string_view tenant) {
    std::vector<std::string> named;
    if (options.auth != nullptr) {
        const std::vector<std::string>& urls = options.listener_urls;
        const std::string url = listener < urls.size() ? urls[listener] : "";
        named = tenants_among(options.auth->preview(user, login, {}, url).groups);
    }
    if (listener < options.tenant_at.size() && !options.tenant_at[listener].empty())
        named.push_back(options.tenant_at[listener]);
    if (named.empty()) return tenant.empty() || login == Login::Jwt || login == Login::Hook;
    return std::ranges::all_of(named, [tenant](const std::string& each) { return each == tenant; });
}

std::vector<Login> logins_at(const FrontEndOptions& options, std::string_view user,
                             std::size_t listener) {
    const AuthChain no_methods{};
    const AuthChain& chain = options.auth != nullptr ? *options.auth : no_methods;
    std::vector<Login> logins = chain.possible_logins(user, static_cast<uint16_t>(listener));
    const bool has_key = listener < options.tls.size() && options.tls[listener] != nullptr &&
                         !options.tls[listener]->shared_key(user).empty();
    if (has_key && chain.refusal(user, Login::Psk) == nullptr) logins.push_back(Login::Psk);
    return logins;
}

}  // namespace

bool can_log_in(const FrontEndOptions& options, std::string_view user,
                std::optional<std::string_view> tenant) {
    if (user.empty()) return std::ranges::count(options.anonymous_at, true) > 0;
    for (std::size_t listener = 0; listener < options.anonymous_at.size(); ++listener) {
        for (const Login login : logins_at(options, user, listener)) {
            if (!tenant || can_enter(options, user, login, listener, *tenant)) return true;
        }
    }
    return false;
}

const char* owner_refusal(std::string_view owner, OwnerState state) {
    if (state == OwnerState::Unknown) {
        return "the session of this client ID belongs to another client, and not every node has "
               "answered whether that one can still log in; start or remove the missing node, or "
               "run quoratectl session delete";
    }
    if (owner.empty()) {
        return "the session of this client ID belongs to an anonymous client, and a node still "
               "accepts those; set auth.replace_anonymous_sessions, or run quoratectl session "
               "delete";
    }
    return "the session of this client ID belongs to another user, whom a password, certificate, "
           "key, token or auth hook could still log in; remove that user, use another client ID, "
           "or run quoratectl session delete";
}

}  // namespace quorate::broker
