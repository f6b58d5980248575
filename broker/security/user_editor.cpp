#include "broker/security/user_editor.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "broker/auth/password_file.h"
#include "broker/auth/user_form.h"
#include "broker/security/user_room.h"
#include "proto/base/hash.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"
#include "proto/base/user_line.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::broker {
namespace {

// Compare and swap: a stale replica or a concurrent change must not bring back an old password,
// old groups or a removed user. `edit` makes the new entry from the present one.
Result<cluster::MetaCode> edit_user(cluster::Cluster& cluster, const std::string& name,
                                    const std::function<std::string(std::string_view)>& edit) {
    constexpr int kAttempts = 4;  // of two seconds each, which outlast the failure of a node
    for (int attempt = 1;; ++attempt) {
        const auto users = cluster.users();
        const std::string* const found = users->find(name);
        if (found == nullptr) return cluster::MetaCode::NotFound;
        const std::string entry = edit(*found);
        auto code = cluster.replace_user({name, entry, hash64(*found)});
        if (code.ok() && *code != cluster::MetaCode::Stale) return code;
        if (attempt < kAttempts) continue;
        if (!code.ok()) return code;
        return Error{ErrorCode::Unavailable, "the user was changed at the same time; try again"};
    }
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
    const std::string key = mqtt::tenant_key(tenant);
    const std::string* const text = records->find(key);
    const auto record = text != nullptr ? mqtt::parse_tenant(key, *text) : std::nullopt;
    if (record && record->active()) return {};
    return Error{ErrorCode::InvalidArgument,
                 fmt::format("tenant \"{}\" {}; see `quoratectl tenant list`", tenant,
                             !record           ? "does not exist"
                             : record->removed ? "was removed"
                                               : "is being removed")};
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

Result<cluster::MetaCode> UserEditor::change_users(UserBatch& batch) const {
    const auto users = cluster_.users();
    std::map<std::string_view, const UserOrder*> earlier;
    std::vector<cluster::TextChange> changes;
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
        changes.push_back({order.name, order.text});
    }
    if (const Status room = check_room(batch.created_before + created); !room.ok())
        return room.error();
    if (batch.dry_run || changes.empty()) return cluster::MetaCode::Applied;
    return cluster_.change_users(std::move(changes));
}

Result<cluster::MetaCode> UserEditor::change_user(const UserOrder& order) const {
    UserBatch check{{order}, "user", true};
    if (auto valid = change_users(check); !valid.ok()) return valid;
    if (order.dry_run)
        return order.text || check.orders.front().before ? cluster::MetaCode::Applied
                                                         : cluster::MetaCode::NotFound;
    return cluster_.change_user(order.name, check.orders.front().text);
}

Result<cluster::MetaCode> UserEditor::put_user(const UserForm& form) const {
    const Result<std::string> groups = check_user_form(form.name, form.password, form.groups);
    if (!groups.ok()) return groups.error();
    const auto users = cluster_.users();
    const std::string* const found = users->find(form.name);
    const std::string existing = found == nullptr ? "" : *found;
    if (form.no_password && !form.password.empty())
        return Error{ErrorCode::InvalidArgument, "expected either a password or no_password"};
    if (const Status placed = check_tenant(users.get(), *groups); !placed.ok())
        return placed.error();
    if (existing.empty() && form.password.empty() && !form.no_password) {
        return Error{ErrorCode::InvalidArgument,
                     "user \"" + form.name +
                         "\" does not exist, and a new user needs a password, or no_password"};
    }
    if (const Status stays = check_not_leaving(
            *users, form.name, keeping_client_ids(*groups, groups_of_entry(existing)));
        !stays.ok())
        return stays.error();
    const bool has_place = found != nullptr || users->contains(cluster::removed_key(form.name));
    if (const Status room = check_room(has_place ? 0 : 1); !room.ok()) return room.error();
    if (form.dry_run) return cluster::MetaCode::Applied;
    if (form.password.empty() && !form.no_password) {
        return edit_user(cluster_, form.name, [&](std::string_view entry) {
            return user_entry(entry, "", keeping_client_ids(*groups, groups_of_entry(entry)));
        });
    }
    return change_user(
        {form.name, user_entry(form.no_password ? kNoPassword : existing, form.password,
                               keeping_client_ids(*groups, groups_of_entry(existing)))});
}

Result<cluster::MetaCode> UserEditor::set_password(const PasswordChange& change) const {
    if (const auto checked = check_user_form(change.name, change.password, ""); !checked.ok())
        return checked.error();
    if (change.password.empty())
        return Error{ErrorCode::InvalidArgument, "expected a password of 1 to 65535 bytes"};
    if (!is_hash_form(change.hash_as)) {
        return Error{ErrorCode::InvalidArgument,
                     "expected the hash format argon2id, scram-sha-256 or scram-sha-512"};
    }
    const auto users = cluster_.users();
    const std::string* const found = users->find(change.name);
    if (found == nullptr) return cluster::MetaCode::NotFound;
    if (change.dry_run) return cluster::MetaCode::Applied;
    // Hashing is slow, so it stays outside the compare and swap.
    const std::string hash = new_hash(change.hash_as, *found, change.password);
    return edit_user(cluster_, change.name,
                     [&](std::string_view entry) { return with_hash(entry, hash); });
}

}  // namespace quorate::broker
