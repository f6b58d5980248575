#include "broker/ctl/acl_context.h"

#include <algorithm>
#include <cctype>
#include <set>
#include <string_view>
#include <utility>

#include "broker/ctl/definitions/tenants.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/rights_output.h"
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

void try_and_tell(AdminClient& client, const Request& request, v1::AclApplyRequest trial,
                  bool whole) {
    if (!request.dry_run || trial.context().ByteSizeLong() == 0) return;
    trial.set_dry_run(true);
    v1::AclReply reply;
    if (const auto refusal = client.call({"Admin.AclApply"}, trial, reply))
        return remark("warning: cannot tell whose rights would change: " + refusal->text);
    if (!whole) reply.set_counted_all(false);
    if (reply.clients_gaining() + reply.clients_losing() > 0 || !reply.counted_all())
        tell_changed_rights(request, reply, false);
}

}  // namespace

bool add_acl_context(std::span<const Definition> tenants, std::span<const Definition> users,
                     bool for_rights, v1::AclApplyRequest& trial) {
    constexpr std::size_t kContextBytesMax = 256U << 10U;
    constexpr std::size_t kEntryBytes = 16;
    std::size_t bytes = 0;
    const auto has_room = [&](std::size_t more) {
        bytes += more + kEntryBytes;
        return bytes <= kContextBytesMax;
    };
    const std::set<std::string_view> named = words_of_lists(trial);
    for (const Definition& each : tenants) {
        const bool open = shows_open(each.after);
        const bool remarked = shows_open(each.before) != open;
        if (each.after.empty()) {
            if (named.contains(each.name) || (for_rights && has_room(each.name.size())))
                trial.mutable_context()->add_removed_tenants(each.name);
        } else if (each.before.empty() ? named.contains(each.name)
                                       : remarked && has_room(each.name.size())) {
            (*trial.mutable_context()->mutable_tenants())[each.name] = open ? "open" : "closed";
        }
    }
    for (const Definition& user : users) {
        const std::string_view groups = groups_of_entry(user.text);
        if (!for_rights || user.change == "created" || user.change == "unchanged" ||
            (!user.removed() && groups == user.before) ||
            !has_room(user.name.size() + groups.size()))
            continue;
        // A client whose user moves to another tenant has to log in anew.
        if (user.removed() || tenant_of_groups(groups) != tenant_of_groups(user.before)) {
            trial.mutable_context()->add_removed_users(user.name);
        } else {
            (*trial.mutable_context()->mutable_groups())[user.name] = groups;
        }
    }
    const bool whole = bytes <= kContextBytesMax;
    // These have no clients yet, but the trial says if they lack a rule.
    for (const Definition& each : tenants) {
        if (each.before.empty() && !shows_open(each.after) && has_room(each.name.size()))
            (*trial.mutable_context()->mutable_tenants())[each.name] = "closed";
    }
    return whole;
}

void foretell_rights(AdminClient& client, const Request& request, const v1::AclContext& change) {
    v1::AclApplyRequest trial;
    *trial.mutable_context() = change;
    try_and_tell(client, request, std::move(trial), true);
}

void foretell_rights(AdminClient& client, const Request& request,
                     std::span<const Definition> users) {
    v1::AclApplyRequest trial;
    const bool whole = add_acl_context({}, users, request.dry_run, trial);
    try_and_tell(client, request, std::move(trial), whole);
}

}  // namespace quorate::ctl
