#include "broker/security/user_editor.h"

#include <algorithm>
#include <map>
#include <ranges>

#include <fmt/format.h>

#include "broker/auth/password_file.h"
#include "broker/auth/user_form.h"
#include "broker/security/user_room.h"
#include "cluster/meta/definition_kinds.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"
#include "proto/base/user_line.h"

namespace quorate::broker {
namespace {

constexpr auto kUsers = cluster::RecordKind::User;

Result<cluster::NewRevisions> write_users(cluster::Cluster& cluster, const IfRevisions& conditions,
                                          bool dry_run, const cluster::ChangePlan& plan) {
    if (!std::ranges::all_of(std::views::keys(conditions), cluster::is_user))
        return Error{ErrorCode::InvalidArgument, "a user name must not start with \"#\""};
    return cluster.change(
        [&](cluster::ChangeList& list) {
            for (const auto& [name, revision] : conditions)
                list.require(kUsers, name, revision);
            return plan(list);
        },
        dry_run ? cluster::ChangeMode::DryRun : cluster::ChangeMode::Wait);
}

Error no_such_user(const std::string& name) {
    return {ErrorCode::NotFound, fmt::format("user \"{:.256}\" not found", name)};
}

Status check_order(const UserOrder& order, const std::string& file) {
    const TextLine at{file, order.line, {}};
    if (!cluster::is_user(order.name)) return at.error("a user name must not start with \"#\"");
    if (!order.text) return {};
    if (const auto fault = missing_value_text(groups_of_entry(*order.text)); !fault.empty())
        return at.error(fault);
    if (has_password(*order.text)) {
        const auto read = PasswordFile::parse(order.name + ":" + *order.text, file, 0, order.line);
        if (!read) return read.error();
        if (read->size() != 1 || read->find(order.name) == nullptr)
            return at.error(
                "expected exactly one user; the name must not contain a colon, nor the entry a "
                "line break");
    } else {
        const auto groups = check_user_form(order.name, "", groups_of_entry(*order.text));
        if (!groups) return at.error(groups.error().message);
        if (*groups != groups_of_entry(*order.text))
            return at.error("expected groups without spaces");
    }
    if (std::max(order.name.size(), order.text->size()) <= cluster::kMetaTextMax) return {};
    return Error{ErrorCode::LimitExceeded,
                 at.error("the name, or the hash with its groups, exceeds the limit of 1,024 bytes")
                     .message};
}

// `records` is null if the tenant need not exist yet.
Status check_tenant(const cluster::UserTable* records, std::string_view groups) {
    const std::string_view tenant = tenant_of_groups(groups);
    if (tenant.empty()) return {};
    if (groups.find(kTenantGroup) != groups.rfind(kTenantGroup))
        return Error{ErrorCode::InvalidArgument, "a user belongs to one tenant at most"};
    if (says_no_tenant(groups))
        return Error{ErrorCode::InvalidArgument,
                     "expected either a tenant or the group $no-tenant"};
    if (records == nullptr) return {};
    const std::string why = cluster::why_tenant_takes_nothing(*records, tenant);
    return why.empty() ? Status() : Error{ErrorCode::InvalidArgument, why};
}

// A new password must neither take a user out of its tenant nor give its name to another customer.
Status keep_tenant(UserOrder& order) {
    if (!order.text || !order.before) return {};
    const std::string_view had = tenant_of_groups(groups_of_entry(*order.before));
    const std::string_view named = tenant_of_groups(groups_of_entry(*order.text));
    const bool silent = named.empty() && !says_no_tenant(groups_of_entry(*order.text));
    if (silent) order.text = entry_in_tenant(*order.text, had);
    if (silent || named == had) return {};
    return Error{ErrorCode::InvalidArgument,
                 fmt::format("user \"{}\" exists {}{}, and user names are unique in the cluster; "
                             "`quoratectl user set-groups` moves a user",
                             order.name, had.empty() ? "without a tenant" : "in tenant ", had)};
}

// Outside all tenants a user reaches the operator's topics, so it goes there only if `groups` say
// so. A tombstone's tenant is not filled in, since its name may be another customer's by now.
Status check_not_leaving(const cluster::UserTable& records, const std::string& name,
                         std::string_view groups) {
    if (!tenant_of_groups(groups).empty() || says_no_tenant(groups)) return {};
    const std::string* const stored = records.find(name);
    const std::string* const last =
        stored != nullptr ? stored : records.find(cluster::removed_key(name));
    const std::string_view had = last != nullptr ? tenant_of_groups(groups_of_entry(*last)) : "";
    if (had.empty()) return {};
    const char* const former = last->starts_with(cluster::kRemovedFromFile)
                                   ? "was put by a password file into"
                                   : "was removed from";
    return Error{ErrorCode::InvalidArgument,
                 fmt::format("user \"{}\" {} tenant {} and would have none; give it the group "
                             "$tenant:NAME{}, or $no-tenant to put it outside all tenants",
                             name, stored != nullptr ? "is in" : former, had,
                             stored != nullptr ? "" : " (or --tenant NAME)")};
}

// `wanted`, but with the hash of `stored` if that was made of the same one.
std::string keeping_upgrade(const std::string& wanted, std::string_view stored) {
    stored = stored.substr(0, stored.find(':'));
    const auto was = PasswordHash::parse(stored);
    const auto now = PasswordHash::parse(wanted.substr(0, wanted.find(':')));
    return was && now && was->mark() == now->mark() ? with_hash(wanted, stored) : wanted;
}

}  // namespace

Status UserEditor::check_room(std::size_t more) const {
    const auto [held, limit, why] = user_room(cluster_, memory_limit_.load());
    if (more == 0 || held + more <= limit) return {};
    std::string text =
        fmt::format("the cluster would have more than its limit of {} users{}", limit, why);
    if (const std::size_t removed = cluster_.users()->removed_count(); removed > 0) {
        text += fmt::format(
            "; {} places are held by tombstones, which `quoratectl user list --removed` shows and "
            "`quoratectl user forget` frees",
            removed);
    }
    return Error{ErrorCode::LimitExceeded, std::move(text)};
}

Status UserEditor::plan(UserBatch& batch, cluster::ChangeList& list) const {
    const auto& users = list.read().users;
    std::map<std::string_view, const UserOrder*> earlier;
    std::size_t created = 0;
    for (UserOrder& order : batch.orders) {
        if (const Status valid = check_order(order, batch.file); !valid.ok()) {
            // A JSON file may be one line. What follows a colon may be a password.
            if (!is_printable_name(order.name, 256) || order.name.find(':') != order.name.npos)
                return valid.error();
            return Error{valid.error().code,
                         valid.error().message + " (user \"" + order.name + "\")"};
        }
        if (const std::string* const stored = users->find(order.name)) order.before = *stored;
        if (const UserOrder* const same = std::exchange(earlier[order.name], &order))
            order.before = same->text;
        Status placed = check_tenant(batch.whole ? nullptr : users.get(),
                                     groups_of_entry(order.text.value_or("")));
        if (placed.ok() && !batch.whole) placed = keep_tenant(order);
        if (placed.ok() && order.text)
            placed = check_not_leaving(*users, order.name, groups_of_entry(*order.text));
        if (!placed.ok()) return TextLine{batch.file, order.line, {}}.error(placed.error().message);
        if (rehashes_ && order.text && order.before)
            order.text = keeping_upgrade(*order.text, *order.before);
        order.replaces_tombstone = order.text && users->contains(cluster::removed_key(order.name));
        if (order.text && !order.before && !order.replaces_tombstone) ++created;
        order.revision = list.read().revision_of(kUsers, order.name);
        // An apply is judged as a whole, with the tenants that it creates.
        if (!batch.whole) list.put(kUsers, order.name, order.text.value_or(""));
    }
    return check_room(batch.created_before + created);
}

Status UserEditor::change_users(UserBatch& batch) const {
    const std::vector<UserOrder> given = batch.orders;
    const auto revisions =
        write_users(cluster_, batch.if_revisions, batch.dry_run, [&](cluster::ChangeList& list) {
            batch.orders = given;
            return plan(batch, list);
        });
    if (!revisions.ok()) return revisions.error();
    for (UserOrder& order : batch.orders) {
        // Only after the write, because a node that is behind or cut off may lack the user.
        if (batch.removes_one && !order.before) return no_such_user(order.name);
        if (const auto found = revisions->find(order.name); found != revisions->end())
            order.revision = found->second;
    }
    return {};
}

Status UserEditor::plan(const UserForm& form, const std::string& groups,
                        cluster::ChangeList& list) const {
    const auto& users = list.read().users;
    const std::string existing(list.read().text_of(kUsers, form.name));
    if (const Status placed = check_tenant(users.get(), groups); !placed.ok())
        return placed.error();
    if (existing.empty() && form.password.empty() && !form.no_password) {
        return Error{ErrorCode::InvalidArgument,
                     "user \"" + form.name +
                         "\" does not exist, and a new user needs a password, or no_password"};
    }
    const std::string kept = keeping_client_ids(groups, groups_of_entry(existing));
    if (Status stays = check_not_leaving(*users, form.name, kept); !stays.ok()) return stays;
    const bool has_place = !existing.empty() || users->contains(cluster::removed_key(form.name));
    if (Status room = check_room(has_place ? 0 : 1); !room.ok()) return room;
    const std::string entry =
        user_entry(form.no_password ? kNoPassword : existing, form.password, kept);
    UserBatch one{{{form.name, entry}}, "user"};
    if (!form.password.empty() || form.no_password) return plan(one, list);
    // Only a change of the groups alone may move the user to another tenant.
    list.put(kUsers, form.name, entry);
    return {};
}

Result<uint64_t> UserEditor::put_user(const UserForm& form) const {
    const Result<std::string> groups = check_user_form(form.name, form.password, form.groups);
    if (!groups.ok()) return groups.error();
    if (form.no_password && !form.password.empty())
        return Error{ErrorCode::InvalidArgument, "expected either a password or no_password"};
    const auto revisions =
        write_users(cluster_, form.if_revisions, form.dry_run,
                    [&](cluster::ChangeList& list) { return plan(form, *groups, list); });
    if (!revisions.ok()) return revisions.error();
    return revisions->at(form.name);
}

Result<uint64_t> UserEditor::set_password(const PasswordChange& change) const {
    if (const auto checked = check_user_form(change.name, change.password, ""); !checked.ok())
        return checked.error();
    if (change.password.empty())
        return Error{ErrorCode::InvalidArgument, "expected a password of 1 to 65535 bytes"};
    if (!is_hash_form(change.hash_as)) {
        return Error{ErrorCode::InvalidArgument,
                     "expected the hash format argon2id, scram-sha-256 or scram-sha-512"};
    }
    const auto revisions = write_users(
        cluster_, change.if_revisions, change.dry_run, [&](cluster::ChangeList& list) -> Status {
            const std::string entry(list.read().text_of(kUsers, change.name));
            if (entry.empty()) return no_such_user(change.name);
            list.put(kUsers, change.name,
                     with_hash(entry, new_hash(change.hash_as, entry, change.password)));
            return {};
        });
    if (!revisions.ok()) return revisions.error();
    return revisions->at(change.name);
}

}  // namespace quorate::broker
