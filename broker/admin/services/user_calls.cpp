#include "broker/admin/services/user_calls.h"

#include <algorithm>
#include <ranges>
#include <set>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/call_description.h"
#include "broker/admin/rules_write.h"
#include "proto/base/ascii.h"
#include "proto/base/user_line.h"

namespace quorate::broker {
namespace {

constexpr int kUserBatchMax = 5000;

// A user's text is "HASH" or "HASH:group,group".
std::string without_hash(const std::string& text) {
    const std::string_view groups = groups_of_entry(text);
    return fmt::format("a user{}{}{}", has_password(text) ? "" : " without a password",
                       groups.empty() ? "" : " in ", groups);
}

bool has_new_password(std::string_view before, std::string_view after) {
    return has_password(after) &&
           before.substr(0, before.find(':')) != after.substr(0, after.find(':'));
}

std::optional<std::string> stored_entry(const AdminTarget& target, const std::string& name) {
    const auto users = target.definitions.users();
    const std::string* const text = cluster::is_user(name) ? users->find(name) : nullptr;
    return text != nullptr ? std::optional(*text) : std::nullopt;
}

grpc::Status users_disabled() {
    return {grpc::StatusCode::FAILED_PRECONDITION,
            "cluster users are disabled on this node; set auth.cluster_users: "
            "true and restart it"};
}

AdminChange audited_change(const UserOrder& order) {
    AdminChange change{order.before ? without_hash(*order.before) : "none",
                       order.text ? without_hash(*order.text) : "none"};
    if (order.before && order.text && has_new_password(*order.before, *order.text))
        change.after += ", with a new password";
    return change;
}

void describe_order(const UserOrder& order, v1::UserImportReply::Entry& out) {
    const std::string before = order.before.value_or("");
    const std::string after = order.text.value_or("");
    out.set_name(order.name);
    out.set_change(before.empty() ? "created" : "updated");
    if (after.empty()) out.set_change("removed");
    if (before == after) out.set_change("unchanged");
    out.set_groups_before(std::string(groups_of_entry(before)));
    out.set_groups(std::string(groups_of_entry(after)));
    out.set_new_password(has_new_password(before, after));
    out.set_replaces_tombstone(order.replaces_tombstone);
    out.set_revision(order.revision);
}

void describe_user(const cluster::BrokerRecords& records, const std::string& name,
                   std::string_view entry, v1::User& out) {
    out.set_name(name);
    out.set_groups(std::string(groups_of_entry(entry)));
    out.set_no_password(!has_password(entry));
    out.set_tenant(std::string(tenant_of_groups(groups_of_entry(entry))));
    out.set_owner(owner_of(records, cluster::RecordKind::User, name));
    out.set_revision(records.revision_of(cluster::RecordKind::User, name));
}

void describe_removed(std::string_view name, std::string_view tombstone, v1::User& out) {
    out.set_name(std::string(name));
    out.set_groups(std::string(groups_of_entry(tombstone)));
    out.set_tenant(std::string(tenant_of_groups(groups_of_entry(tombstone))));
    out.set_from_file(tombstone.starts_with(cluster::kRemovedFromFile));
}

bool is_selected(const v1::UserListRequest& request, const std::string& lower_text,
                 std::string_view name, std::string_view groups) {
    return name != request.after() &&
           (request.tenant().empty() || tenant_of_groups(groups) == request.tenant()) &&
           (lower_case(name).contains(lower_text) || lower_case(groups).contains(lower_text));
}

// False: the page is full, and now says where the next one begins.
bool page_has_room(const v1::UserListRequest& request, v1::UserListReply& reply) {
    if (request.limit() == 0 || std::cmp_less(reply.users_size(), request.limit())) return true;
    reply.set_next(reply.users().rbegin()->name());
    return false;
}

}  // namespace

grpc::Status UserCalls::list(const v1::UserListRequest& request, v1::UserListReply& reply) const {
    const cluster::BrokerRecords records = target_.definitions.records();
    const auto& users = records.users;
    const std::string wanted = lower_case(request.text());
    reply.set_total(static_cast<uint32_t>(users->user_count()));
    users->scan_users(request.tenant(), request.after(),
                      [&](const cluster::UserTable::Entry& entry) {
                          const auto& [name, text] = entry;
                          if (!is_selected(request, wanted, name, groups_of_entry(text)))
                              return true;
                          if (!page_has_room(request, reply)) return false;
                          describe_user(records, name, text, *reply.add_users());
                          return true;
                      });
    return grpc::Status::OK;
}

grpc::Status UserCalls::list_removed(const v1::UserListRequest& request,
                                     v1::UserListReply& reply) const {
    const auto users = target_.definitions.users();
    const std::string wanted = lower_case(request.text());
    reply.set_total(static_cast<uint32_t>(users->removed_count()));
    users->scan(cluster::removed_key(request.after()), [&](const cluster::UserTable::Entry& entry) {
        const auto& [key, text] = entry;
        if (!key.starts_with(cluster::kRemovedKeyPrefix)) return false;
        const std::string_view name =
            std::string_view(key).substr(cluster::kRemovedKeyPrefix.size());
        if (!target_.access.tombstone_in_force(name, text) ||
            !is_selected(request, wanted, name, groups_of_entry(text)))
            return true;
        if (!page_has_room(request, reply)) return false;
        describe_removed(name, text, *reply.add_users());
        return true;
    });
    return grpc::Status::OK;
}

grpc::Status UserCalls::forget(const grpc::ServerContext& context,
                               const v1::UserForgetRequest& request,
                               v1::UserForgetReply& reply) const {
    std::vector<std::string> names{request.name()};
    names.insert(names.end(), request.more().begin(), request.more().end());
    AdminChange& audited = AdminCall::of(context).change;
    if (std::cmp_greater(names.size(), kUserBatchMax))
        return {grpc::StatusCode::INVALID_ARGUMENT, "expected at most 5,000 names in one request"};
    const auto users = target_.definitions.users();
    std::vector<std::string> keys;
    for (const std::string& name : names) {
        const std::string* const text = users->find(keys.emplace_back(cluster::removed_key(name)));
        if (text == nullptr || !target_.access.tombstone_in_force(name, *text))
            return not_found("removed user", name);
        describe_removed(name, *text, *reply.add_users());
    }
    std::vector<GroupChange> left;
    for (const v1::User& user : reply.users())
        left.push_back({user.name(), user.groups(), ""});
    for (const std::string& each : target_.access.opened_by_groups(left))
        reply.add_opens(each);
    audited = {names.size() == 1 ? "a tombstone" : fmt::format("{} tombstones", names.size()),
               "none"};
    return target_.definitions.write(request.dry_run(), [&keys](cluster::ChangeList& list) {
        for (const std::string& key : keys)
            list.put(cluster::RecordKind::User, key, "");
        return grpc::Status::OK;
    });
}

grpc::Status UserCalls::show(const v1::UserShowRequest& request, v1::User& reply) const {
    const cluster::BrokerRecords records = target_.definitions.records();
    const std::string_view text = records.text_of(cluster::RecordKind::User, request.name());
    if (text.empty() || !cluster::is_user(request.name())) return not_found("user", request.name());
    describe_user(records, request.name(), text, reply);
    return grpc::Status::OK;
}

grpc::Status UserCalls::put(const v1::UserPutRequest& request, AdminChange& audited,
                            v1::UserReply& reply) const {
    if (!request.name().empty() || !request.password().empty() || !request.groups().empty() ||
        request.no_password())
        return put_user_form(request, audited, reply);
    const std::string& line = request.line();
    const std::string name = line.substr(0, line.find(':'));
    if (name.size() == line.size()) {
        return {grpc::StatusCode::INVALID_ARGUMENT,
                "expected a password file line of the form NAME:HASH"};
    }
    const std::string text = entry_in_tenant(line.substr(name.size() + 1), request.tenant());
    audited = audited_change({name, text, 1, stored_entry(target_, name)});
    UserBatch one{
        {{name, text}}, "user", request.dry_run(), 0, false, if_revisions_of(request, name)};
    grpc::Status status = change(one);
    reply.set_revision(one.orders.front().revision);
    return status;
}

void UserCalls::name_opened(const v1::UserPutRequest& request,
                            const std::shared_ptr<const cluster::MetaUsers>& before,
                            v1::UserReply& reply) const {
    const std::string_view line = request.line();
    const std::string name(line.empty() ? request.name() : line.substr(0, line.find(':')));
    const std::string_view had = groups_before(*before, name);
    const std::string has = keeping_client_ids(
        groups_in_tenant(
            line.empty() ? request.groups() : groups_of_entry(line.substr(name.size() + 1)),
            request.tenant()),
        had);
    for (const std::string& each : target_.access.opened_by_groups({{name, had, has}}))
        reply.add_opens(each);
}

grpc::Status UserCalls::set_password(const grpc::ServerContext& context,
                                     const v1::UserSetPasswordRequest& request,
                                     v1::UserReply& reply) const {
    // What follows a colon may be a hash or a password, and stays out of the answer.
    const std::string name = request.name().substr(0, request.name().find(':'));
    AdminChange& audited = AdminCall::of(context).change;
    if (!target_.definitions.has_cluster_users()) return users_disabled();
    const std::string entry = stored_entry(target_, name).value_or("");
    const Result<uint64_t> revision =
        target_.definitions.set_password({request.name(), request.password(), request.hash_as(),
                                          request.dry_run(), if_revisions_of(request, name)});
    if (!revision.ok()) return change_status(revision.error());
    reply.set_revision(*revision);
    audited = {without_hash(entry),
               without_hash(":" + std::string(groups_of_entry(entry))) + ", with a new password"};
    return grpc::Status::OK;
}

grpc::Status UserCalls::remove(const grpc::ServerContext& context,
                               const v1::UserRemoveRequest& request, v1::UserReply& reply) const {
    AdminChange& told = AdminCall::of(context).change;
    reply.set_no_tombstone(!target_.membership.has(cluster::Feature::ClosedRights));
    told = {user_now(request.name()), "none"};
    UserBatch one{{{request.name(), std::nullopt}}, "user", request.dry_run()};
    one.if_revisions = if_revisions_of(request, request.name());
    one.removes_one = true;
    grpc::Status status = change(one);
    reply.set_revision(one.orders.front().revision);
    return status;
}

grpc::Status UserCalls::import_users(const grpc::ServerContext& context,
                                     const v1::UserImportRequest& request,
                                     v1::UserImportReply& reply) const {
    UserBatch batch{{},
                    request.file().empty() ? "users" : request.file().substr(0, 512),
                    request.dry_run(),
                    request.created_before(),
                    request.whole() && request.dry_run(),
                    {request.if_revisions().begin(), request.if_revisions().end()}};
    AdminCall& call = AdminCall::of(context);
    const auto before = target_.definitions.users();
    if (request.lines_size() + request.remove_size() > kUserBatchMax)
        return {grpc::StatusCode::INVALID_ARGUMENT, "expected at most 5,000 users in one request"};
    grpc::Status status = read_orders(request, batch);
    if (!status.ok()) return status;
    if (!batch.orders.empty()) call.on = batch.orders.front().name;
    status = change(batch);
    if (!status.ok() || batch.orders.empty()) return status;
    for (const UserOrder& order : batch.orders)
        describe_order(order, *reply.add_users());
    for (const std::string& each : opened_by_users(target_, *before, batch.orders))
        reply.add_opens(each);
    if (batch.orders.size() <= kAuditedSinglyMax) {
        call.change = audited_change(batch.orders.front());
        call.note(status);
        for (const UserOrder& order : batch.orders | std::views::drop(1))
            call.note_part(order.text ? "user put" : "user remove", order.name,
                           audited_change(order));
        return status;
    }
    call.on += " to " + batch.orders.back().name;
    std::set<std::string> groups;
    std::size_t rotated = 0;
    for (const v1::UserImportReply::Entry& each : reply.users()) {
        if (each.groups() != each.groups_before()) groups.insert(each.groups());
        if (each.change() == "updated" && each.new_password()) ++rotated;
    }
    call.change = {"", fmt::format("{} users put, {} removed; new groups: {}", request.lines_size(),
                                   request.remove_size(), fmt::join(groups, " "))};
    if (rotated > 0) call.change.after += fmt::format("; {} with a new password", rotated);
    return status;
}

grpc::Status read_orders(const v1::UserImportRequest& request, UserBatch& batch) {
    for (const v1::UserImportRequest::Line& each : request.lines()) {
        const TextLine line{batch.file, each.number(), each.text()};
        std::optional<UserLine> user = split_user_line(line);
        if (!user) return status_of(line.error("expected name:HASH or name:HASH:group,group"));
        batch.orders.push_back({std::move(user->name), std::move(user->entry), each.number()});
    }
    for (const std::string& name : request.remove())
        batch.orders.push_back({name, std::nullopt});
    return grpc::Status::OK;
}

std::string UserCalls::user_now(const std::string& name) const {
    const auto text = stored_entry(target_, name);
    return text ? without_hash(*text) : "none";
}

grpc::Status UserCalls::change(UserBatch& batch) const {
    if (!target_.definitions.has_cluster_users()) return users_disabled();
    return change_status(target_.definitions.change_users(batch));
}

grpc::Status UserCalls::put_user_form(const v1::UserPutRequest& request, AdminChange& audited,
                                      v1::UserReply& reply) const {
    // What follows a colon may be a hash or a password, and stays out of the answer.
    const std::string name = request.name().substr(0, request.name().find(':'));
    if (!request.line().empty()) {
        return {grpc::StatusCode::INVALID_ARGUMENT,
                "expected either `line`, or `name` with `password` and `groups`"};
    }
    if (!target_.definitions.has_cluster_users()) return users_disabled();
    const auto before = stored_entry(target_, name);
    const std::string given = groups_in_tenant(request.groups(), request.tenant());
    const Result<uint64_t> revision =
        target_.definitions.put_user({request.name(), request.password(), given, request.dry_run(),
                                      request.no_password(), if_revisions_of(request, name)});
    if (!revision.ok()) return change_status(revision.error());
    reply.set_revision(*revision);
    const bool without =
        request.no_password() || (request.password().empty() && !has_password(before.value_or("")));
    const std::string groups = keeping_client_ids(given, groups_of_entry(before.value_or("")));
    audited = {before ? without_hash(*before) : "none",
               without_hash(fmt::format("{}:{}", without ? kNoPassword : "", groups))};
    if (!request.password().empty()) audited.after += ", with a new password";
    return grpc::Status::OK;
}

}  // namespace quorate::broker
