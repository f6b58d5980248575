#include "broker/admin/rules_write.h"

#include <algorithm>
#include <vector>

#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>

#include "broker/admin/tenant_marks.h"
#include "cluster/meta/definition_kinds.h"
#include "proto/base/user_line.h"

namespace quorate::broker {

Status check_meaning(const AdminTarget& target, const std::string& name, const CheckedRules& rules,
                     const v1::AclContext& context) {
    if (!rules.refusal.empty()) return Error{ErrorCode::InvalidArgument, rules.refusal};
    const auto records = target.definitions.users();
    for (const auto& [tenant, line] : rules.tenants) {
        if (context.tenants().contains(tenant)) continue;
        const bool pruned = std::ranges::contains(context.removed_tenants(), tenant);
        const std::string why = cluster::why_tenant_is_unnamed(*records, tenant, pruned);
        if (!why.empty())
            return Error{ErrorCode::InvalidArgument, fmt::format("{}:{}: {}", name, line, why)};
    }
    return {};
}

std::string named_tenants(const CheckedRules& rules, const v1::AclContext& context) {
    std::string names;
    for (const auto& [tenant, line] : rules.tenants) {
        if (!context.tenants().contains(tenant)) names += (names.empty() ? "" : " ") + tenant;
    }
    return names;
}

bool leaves_no_list(const cluster::MetaRules& stored, const RulesChanges& changes) {
    return !stored.empty() &&
           std::ranges::all_of(changes, [](const auto& each) { return each.second.empty(); }) &&
           std::ranges::all_of(stored,
                               [&](const auto& each) { return changes.contains(each.first); });
}

Status prepare_rules_change(const AdminTarget& target, const RulesChanges& changes, bool open,
                            const Log& log, const IfRevisions& conditions) {
    if (Status marked = mark_tenants(target, log); !marked.ok()) return marked;
    const cluster::MetaRules stored = target.definitions.rules();
    // Any removal counts, since another one may take the other lists at the same time.
    const bool removes = std::ranges::any_of(changes, [&](const auto& each) {
        return each.second.empty() && stored.contains(each.first);
    });
    const bool closes = target.membership.has(cluster::Feature::ClosedRights);
    const bool opens = leaves_no_list(stored, changes) && (open || !closes);
    if (!opens && !(removes && closes)) return {};
    const auto noted = target.definitions.change(
        [opens, &conditions](cluster::ChangeList& list) {
            for (const auto& [name, revision] : conditions)
                list.require(cluster::RecordKind::Rules, name, revision);
            if (opens) list.put(cluster::RecordKind::User, kAclRemovedKey, "1");
            list.put(cluster::RecordKind::User, kAclClosedKey, opens ? "" : "1");
            return Status();
        },
        cluster::ChangeMode::Wait);
    if (noted.ok()) return {};
    if (noted.error().code != ErrorCode::LimitExceeded) return noted.error();
    return Error{
        ErrorCode::LimitExceeded,
        "the cluster has no room to note that a list was removed; remove a ban, a token or "
        "a declared queue first"};
}

std::string_view groups_before(const cluster::MetaUsers& records, const std::string& user) {
    const std::string* text = records.find(user);
    if (text == nullptr) text = records.find(cluster::removed_key(user));
    return text != nullptr ? groups_of_entry(*text) : std::string_view();
}

std::vector<std::string> opened_by_users(const AdminTarget& target,
                                         const cluster::MetaUsers& before,
                                         const std::vector<UserOrder>& orders) {
    std::vector<GroupChange> changes;
    for (const UserOrder& order : orders) {
        if (order.text)
            changes.push_back(
                {order.name, groups_before(before, order.name), groups_of_entry(*order.text)});
    }
    return target.access.opened_by_groups(changes);
}

}  // namespace quorate::broker
