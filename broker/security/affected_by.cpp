#include "broker/security/affected_by.h"

#include <algorithm>
#include <set>

#include "broker/security/cluster_bans.h"
#include "broker/security/rule_findings.h"

namespace quorate::broker {
namespace {

using By = AffectedClients::By;

// Calls `visit(was, is)` for each tenant of `before` that has changed; `is` is null if it has gone.
// A new tenant has no clients, and nobody has a subscription under its prefix.
template <typename Visit>
void each_changed_tenant(const TenantTable* before, const TenantTable* now, const Visit& visit) {
    if (before == nullptr || before == now) return;
    const TenantTable none;
    (now != nullptr ? *now : none)
        .all()
        .changes_since(before->all(), [&](const Tenant* was, const Tenant* is) {
            // Between two looks, another tenant may have taken the name.
            const bool same = was != nullptr && is != nullptr && was->root() == is->root();
            if (was != nullptr) visit(was->record, same ? &is->record : nullptr);
        });
}

// A rule with tenants also closes those of them that have no mark, whichever users it names.
void add_affected_by_rule(const AccessRule& rule, AffectedClients& out) {
    if ((rule.users.empty() && rule.tenants.empty()) ||
        std::ranges::contains(rule.tenants, kEveryTenant))
        return out.add_everybody();
    for (const std::string& name : rule.tenants.empty() ? rule.users : rule.tenants)
        out.add(rule.tenants.empty() ? By::User : By::Tenant, name);
}

}  // namespace

void add_affected_logins(const cluster::UserTable& before, const cluster::UserTable& now,
                         AffectedClients& out) {
    using Entry = cluster::UserTable::Entry;
    now.entries().changes_since(before.entries(), [&out](const Entry* was, const Entry* is) {
        const std::string_view key = (is != nullptr ? is : was)->first;
        // A new user counts too: its name may be in use by a file, a token or the hook.
        if (cluster::is_user(key)) {
            out.add(By::User, key);
        } else if (key.starts_with(cluster::kRemovedKeyPrefix)) {
            out.add(By::User, key.substr(cluster::kRemovedKeyPrefix.size()));
        } else if (const auto banned = is != nullptr ? banned_under(key) : std::nullopt) {
            out.add(banned->user ? By::User : By::ClientId, banned->name);
        }
    });
    each_changed_tenant(before.tenants().get(), now.tenants().get(),
                        [&out](const mqtt::TenantRecord& was, const mqtt::TenantRecord* is) {
                            if (is == nullptr || is->removing) out.add(By::Tenant, was.name);
                        });
}

void add_affected_by_lists(const ParsedLists& before, const ParsedLists& now,
                           AffectedClients& out) {
    // With the first list, listeners without an ACL get one.
    if (before.empty() || now.empty()) return out.add_everybody();
    const auto add_own = [&out](const ParsedLists& lists, const ParsedLists& others) {
        for (const auto& [name, list] : lists) {
            if (const auto same = others.find(name); same != others.end() && same->second == list)
                continue;
            // Such a list changes how all subscriptions are judged.
            if (list->rules.of_mosquitto()) out.add_everybody();
            for (const AccessRule& rule : list->rules.in_order())
                add_affected_by_rule(rule, out);
        }
    };
    add_own(before, now);
    add_own(now, before);
}

bool add_affected_by_tenants(const TenantTable* before, const TenantTable* now,
                             const AccessRules* rules, AffectedClients& out) {
    bool changed = false;
    std::set<std::string_view> gone;
    each_changed_tenant(before, now,
                        [&](const mqtt::TenantRecord& was, const mqtt::TenantRecord* is) {
                            if (is != nullptr && is->access == was.access) return;
                            changed = true;
                            out.add(By::Tenant, was.name);
                            if (is == nullptr) gone.insert(was.name);
                            // The marks come with level 18, from which on the other clients need
                            // their grants.
                            if (was.access == mqtt::TenantAccess::Unmarked) out.add_everybody();
                        });
    if (gone.empty()) return changed;
    // Only a rule with cross_tenant lets a client from outside use a tenant's topics.
    const auto is_gone = [&gone](const std::string& name) {
        return name == kEveryTenant || gone.contains(name);
    };
    for (const AccessRules* own : rules_of_listeners(rules)) {
        for (const AccessRule& rule : own->in_order()) {
            if (std::ranges::any_of(rule.cross_tenants, is_gone)) add_affected_by_rule(rule, out);
        }
    }
    return true;
}

}  // namespace quorate::broker
