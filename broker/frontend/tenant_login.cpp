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
    if (proof != nullptr && options.auth != nullptr) {
        const std::vector<std::string>& urls = options.listener_urls;
        named = options.auth->stored_tenants(*proof, listener < urls.size() ? urls[listener] : "");
    }
    if (std::ranges::any_of(named, lacks_value))
        return {nullptr, "the user has a group $tenant:, $login: or $client= without a value"};
    if (proof != nullptr && !proof->tenant.empty()) named.push_back(proof->tenant);
    if (listener < options.tenant_at.size() && !options.tenant_at[listener].empty())
        named.push_back(options.tenant_at[listener]);
    if (named.empty()) {
        if (proof == nullptr || options.auth == nullptr ||
            !options.auth->has_lost_tenant(proof->username))
            return {};
        return {nullptr,
                "the user's line in the password file has lost its $tenant: group; restore it, or "
                "give the line the group $no-tenant"};
    }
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
