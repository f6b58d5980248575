#include "broker/admin/rules_write.h"

#include <algorithm>
#include <vector>

#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>

#include "broker/admin/tenant_marks.h"
#include "proto/base/user_line.h"

namespace quorate::broker {

Status check_meaning(const AdminTarget& target, const std::string& name, const CheckedRules& rules,
                     const v1::AclContext& context) {
    if (!rules.refusal.empty()) return Error{ErrorCode::InvalidArgument, rules.refusal};
    const auto records = target.definitions.users();
    for (const auto& [tenant, line] : rules.tenants) {
        if (context.tenants().contains(tenant)) continue;
        const std::string key = mqtt::tenant_key(tenant);
        const std::string* const text = records->find(key);
        const auto stored = text != nullptr ? mqtt::parse_tenant(key, *text) : std::nullopt;
        const bool gone = stored && (stored->removed || stored->removing ||
                                     std::ranges::contains(context.removed_tenants(), tenant));
        if (stored && !gone) continue;
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}:{}: {}", name, line,
                                 gone ? fmt::format("the tenant \"{}\" is removed; take it out of "
                                                    "the rule",
                                                    tenant)
                                      : fmt::format("there is no tenant \"{}\"; correct the name, "
                                                    "or create the tenant first",
                                                    tenant))};
    }
    return {};
}

bool leaves_no_list(const cluster::MetaRules& stored, const RulesChanges& changes) {
    return !stored.empty() &&
           std::ranges::all_of(changes, [](const auto& each) { return each.second.empty(); }) &&
           std::ranges::all_of(stored,
                               [&](const auto& each) { return changes.contains(each.first); });
}

Status prepare_rules_change(const AdminTarget& target, const RulesChanges& changes, bool open,
                            const Log& log) {
    if (Status marked = mark_tenants(target, log); !marked.ok()) return marked;
    const cluster::MetaRules stored = target.definitions.rules();
    const auto records = target.definitions.users();
    std::vector<cluster::TextChange> notes;
    const auto note = [&](const char* key, bool wanted) {
        if (records->contains(key) != wanted)
            notes.push_back({key, wanted ? std::optional<std::string_view>("1") : std::nullopt});
    };
    // Any removal counts, since another one may take the other lists at the same time.
    const bool removes = std::ranges::any_of(changes, [&](const auto& each) {
        return each.second.empty() && stored.contains(each.first);
    });
    const bool closes = target.membership.has(cluster::Feature::ClosedRights);
    if (leaves_no_list(stored, changes) && (open || !closes)) {
        note(kAclRemovedKey, true);
        note(kAclClosedKey, false);
    } else if (removes && closes) {
        // This node may not have seen yet that another one has deleted it.
        notes.push_back({kAclClosedKey, "1"});
    }
    if (notes.empty()) return {};
    const Result<cluster::MetaCode> code = target.definitions.change_records(std::move(notes));
    if (!code.ok()) return code.error();
    if (*code == cluster::MetaCode::Applied) return {};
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
