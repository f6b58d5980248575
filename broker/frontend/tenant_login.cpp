#include "broker/frontend/tenant_login.h"

#include <algorithm>
#include <string>
#include <vector>

#include "proto/base/user_line.h"

namespace quorate::broker {

TenantChoice choose_tenant(const FrontEndOptions& options, const Proof* proof, uint16_t listener) {
    if (proof != nullptr && proof->lacks_tenant)
        return {nullptr, "the auth hook's answer names no tenant; see auth.hook.tenant_member"};
    std::vector<std::string> named;
    const bool has_user = proof != nullptr && options.auth != nullptr;
    const std::vector<std::string>& urls = options.listener_urls;
    const std::string_view url = listener < urls.size() ? urls[listener] : std::string_view();
    if (has_user) named = options.auth->stored_tenants(*proof, url);
    if (std::ranges::any_of(named, lacks_value))
        return {nullptr, "the user has a group $tenant:, $login: or $client= without a value"};
    if (proof != nullptr && !proof->tenant.empty()) named.push_back(proof->tenant);
    if (listener < options.tenant_at.size() && !options.tenant_at[listener].empty())
        named.push_back(options.tenant_at[listener]);
    if (named.empty() && !has_user) return {};
    if (named.empty())
        return {nullptr, options.auth->refusal_outside_tenants(proof->username, url)};
    if (std::ranges::any_of(named, [&](const std::string& each) { return each != named.front(); }))
        return {nullptr, "the listener, the user, the token or the hook name different tenants"};
    const Tenant* const tenant =
        options.tenants != nullptr ? options.tenants->find(named.front()) : nullptr;
    if (tenant == nullptr)
        return {nullptr, "the client's tenant does not exist; see quoratectl tenant list"};
    if (tenant->record.removing) return {nullptr, "the client's tenant is being removed"};
    return {tenant};
}

}  // namespace quorate::broker
