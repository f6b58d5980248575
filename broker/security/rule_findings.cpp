#include "broker/security/rule_findings.h"

#include <algorithm>
#include <set>
#include <tuple>

#include <fmt/format.h>

#include "broker/queues/queue_rules.h"
#include "broker/tenants/tenant_table.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kFindingsListedMax = 5;

void add_finding(std::vector<std::string>& list, std::string text) {
    if (list.size() < kFindingsListedMax && !std::ranges::contains(list, text))
        list.push_back(std::move(text));
}

const Tenant* living_tenant(const TenantTable* tenants, std::string_view name) {
    const Tenant* const found = tenants != nullptr ? tenants->find(name) : nullptr;
    return found != nullptr && !found->record.removed ? found : nullptr;
}

bool is_marked_open(const Tenant& tenant) {
    return tenant.record.access == mqtt::TenantAccess::Open && !tenant.record.removed;
}

// Whether it reads as if it shut out every client.
bool denies_everybody(const AccessRule& rule) {
    return !rule.allow && rule.tenants.empty() && rule.users.empty() && rule.groups.empty() &&
           rule.client_ids.empty() && !rule.anonymous && rule.addresses.empty() &&
           rule.listeners.empty() && rule.topics.front().is_catch_all();
}

}  // namespace

// A token's claim binds only those who log in with a token.
bool settles_client_ids(const Config& config, const ListenerConfig& listener) {
    if (!config.auth.client_ids.empty()) return true;
    return !config.auth.jwt.client_id_claim.empty() && !config.allow_anonymous(listener) &&
           config.auth_methods(listener) == std::vector{AuthMethodOption::Jwt};
}

const AccessRule* rule_trusting_client_id(const AccessRules& rules,
                                          const std::vector<std::string>& unsettled) {
    for (const AccessRule& rule : rules.in_order()) {
        if (!rule.trusts_client_id || unsettled.empty()) continue;
        if (rule.listeners.empty() ||
            std::ranges::find_first_of(rule.listeners, unsettled) != rule.listeners.end())
            return &rule;
    }
    return nullptr;
}

Error client_id_error(const AccessRule& rule) {
    return {ErrorCode::InvalidArgument,
            fmt::format("{}:{}: the rule trusts ${{clientid}}, but a client can choose another's "
                        "ID; use ${{username}}, bind the IDs with auth.client_ids: "
                        "\"${{username}}[:*]\", or set auth.client_ids: any if that is meant",
                        rule.file, rule.line)};
}

std::vector<const AccessRules*> rules_of_listeners(const AccessRules* rules) {
    std::vector<const AccessRules*> all;
    const std::size_t count = rules != nullptr ? std::max(rules->listeners().size(), 1UZ) : 0;
    for (std::size_t at = 0; at < count; ++at) {
        const AccessRules* const own = rules->of_listener(at);
        if (own != nullptr && !std::ranges::contains(all, own)) all.push_back(own);
    }
    return all;
}

std::vector<const AccessRule*> denies_of_groups(const AccessRules* rules) {
    std::vector<const AccessRule*> denies;
    std::set<std::tuple<std::string_view, uint32_t, std::string_view>> seen;
    for (const AccessRules* own : rules_of_listeners(rules)) {
        for (const AccessRule& rule : own->in_order()) {
            if (!rule.allow && !rule.groups.empty() &&
                seen.emplace(rule.file, rule.line, rule.text).second)
                denies.push_back(&rule);
        }
    }
    return denies;
}

RuleFindings find_in_rules(const AccessRules* rules, const QueueRules* queues,
                           const TenantTable* tenants, const std::vector<std::string>& unsettled) {
    RuleFindings found;
    const auto unknown = [tenants](const std::string& name) {
        return !name.contains('*') && living_tenant(tenants, name) == nullptr;
    };
    for (const AccessRules* own : rules_of_listeners(rules)) {
        for (const AccessRule& rule : own->in_order()) {
            for (const std::string& name :
                 rule.tenants.empty() ? rule.cross_tenants : rule.tenants) {
                if (unknown(name))
                    add_finding(found.unknown_tenants,
                                fmt::format("{} at {}:{}", name, rule.file, rule.line));
            }
        }
    }
    for (const QueueRule& rule :
         queues != nullptr ? queues->rules() : std::span<const QueueRule>()) {
        for (const std::string& name : rule.tenants) {
            if (unknown(name)) add_finding(found.unknown_tenants, name + " in mqtt.queue_rules");
        }
    }
    for (std::size_t at = 0; rules != nullptr && at < std::max(rules->listeners().size(), 1UZ);
         ++at) {
        std::vector<std::string> urls = unsettled;
        if (!rules->listeners().empty())
            std::erase_if(urls, [&](const auto& url) { return url != rules->listeners()[at].url; });
        const AccessRules* const own = rules->of_listener(at);
        if (const AccessRule* rule = own != nullptr ? rule_trusting_client_id(*own, urls) : nullptr)
            add_finding(found.trusting, fmt::format("{}:{}", rule->file, rule->line));
    }
    return found;
}

std::vector<std::string> open_tenant_warnings(const AccessRules& rules,
                                              const TenantTable* tenants) {
    std::vector<std::string> warnings;
    if (tenants == nullptr || tenants->open().empty()) return warnings;
    const auto first_open = tenants->open().begin();
    // A deny for a tenant shows that its author knows of the mark.
    std::set<std::string_view> told;
    bool any_allows = false;
    for (const AccessRule& rule : rules.in_order()) {
        any_allows = any_allows || rule.allow;
        if (!rule.allow) told.insert(rule.tenants.begin(), rule.tenants.end());
    }
    if (told.contains(kEveryTenant)) return warnings;
    for (const AccessRule& rule : rules.in_order()) {
        if (!any_allows && denies_everybody(rule))
            add_finding(warnings, fmt::format("{}:{}: the rule does not bind open tenants, such as "
                                              "{}; close them, or deny with the key tenant too",
                                              rule.file, rule.line, first_open->record.name));
        for (const std::string& name : rule.tenants) {
            const Tenant* const tenant =
                name == kEveryTenant ? &*first_open : living_tenant(tenants, name);
            if (tenant == nullptr || !is_marked_open(*tenant) || rule.kinds == kCommand ||
                !told.insert(tenant->record.name).second)
                continue;
            add_finding(warnings, fmt::format("{}:{}: the tenant {} is open, so its clients may do "
                                              "more than its rules allow; close it to limit them",
                                              rule.file, rule.line, tenant->record.name));
        }
    }
    return warnings;
}

}  // namespace quorate::broker
