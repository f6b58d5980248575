#include "broker/ctl/acl_context.h"

#include <algorithm>
#include <cctype>
#include <set>
#include <string_view>

#include "proto/base/user_line.h"

namespace quorate::ctl {
namespace {

// Every word that could be a tenant's name. Only the server reads the rules.
std::set<std::string_view> words_of_lists(const v1::AclApplyRequest& trial) {
    const auto in_name = [](char c) {
        return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_' || c == '.';
    };
    std::set<std::string_view> words;
    for (const auto& list : trial.put()) {
        const std::string& text = list.second;
        for (auto at = text.begin(); at != text.end();) {
            const auto first = std::find_if(at, text.end(), in_name);
            at = std::find_if_not(first, text.end(), in_name);
            words.emplace(first, at);
        }
    }
    return words;
}

}  // namespace

bool add_acl_context(std::span<const TenantChange> tenants, std::span<const ImportedUser> users,
                     bool for_rights, v1::AclApplyRequest& trial) {
    constexpr std::size_t kContextBytesMax = 256U << 10U;
    constexpr std::size_t kEntryBytes = 16;
    std::size_t bytes = 0;
    const auto has_room = [&](std::size_t more) {
        bytes += more + kEntryBytes;
        return for_rights && bytes <= kContextBytesMax;
    };
    const std::set<std::string_view> named = words_of_lists(trial);
    for (const TenantChange& each : tenants) {
        const bool open = each.after.contains("\nopen: true\n");
        const bool remarked = each.before.contains("\nopen: true\n") != open;
        if (each.after.empty()) {
            if (named.contains(each.name) || has_room(each.name.size()))
                trial.mutable_context()->add_removed_tenants(each.name);
        } else if (each.before.empty() ? named.contains(each.name)
                                       : remarked && has_room(each.name.size())) {
            (*trial.mutable_context()->mutable_tenants())[each.name] = open ? "open" : "closed";
        }
    }
    for (const ImportedUser& user : users) {
        const std::string_view groups = user.entry ? groups_of_entry(*user.entry) : "";
        if (user.change == "created" || (user.entry && groups == user.groups_before) ||
            !has_room(user.name.size() + groups.size()))
            continue;
        // A client whose user moves to another tenant has to log in anew.
        if (!user.entry || tenant_of_groups(groups) != tenant_of_groups(user.groups_before)) {
            trial.mutable_context()->add_removed_users(user.name);
        } else {
            (*trial.mutable_context()->mutable_groups())[user.name] = groups;
        }
    }
    return bytes <= kContextBytesMax;
}

}  // namespace quorate::ctl
