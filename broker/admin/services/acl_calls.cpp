#include "broker/admin/services/acl_calls.h"

#include <algorithm>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/admin.pb.h>
#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/rules_impact.h"
#include "broker/admin/rules_write.h"
#include "proto/base/closed_acl_text.h"

namespace quorate::broker {
namespace {

constexpr auto kLists = cluster::RecordKind::Rules;

v1::RulesTrialQuestion trial_of(bool dry_run) {
    v1::RulesTrialQuestion trial;
    trial.set_rights(dry_run);
    return trial;
}

bool is_closed_without_lists(const AdminTarget& target) {
    return target.definitions.rules().empty() &&
           target.definitions.users()->contains(kAclClosedKey);
}

grpc::Status no_such_list(const AdminTarget& target, const std::string& name) {
    grpc::Status status = not_found("ACL", name);
    if (!is_closed_without_lists(target)) return status;
    return {status.error_code(),
            fmt::format("{}; {}", status.error_message(), kClosedWithoutLists)};
}

}  // namespace

grpc::Status AclCalls::list(const v1::AclListRequest& /*request*/, v1::AclListReply& reply) const {
    const cluster::BrokerRecords records = target_.definitions.records();
    if (records.rules == nullptr) return grpc::Status::OK;
    for (const auto& [name, text] : *records.rules) {
        v1::AclSummary& list = *reply.add_lists();
        list.set_name(name);
        list.set_bytes(static_cast<uint32_t>(text.size()));
        list.set_owner(owner_of(records, kLists, name));
        list.set_revision(records.revision_of(kLists, name));
    }
    return grpc::Status::OK;
}

grpc::Status AclCalls::get(const v1::AclGetRequest& request, v1::AclGetReply& reply) const {
    const cluster::BrokerRecords records = target_.definitions.records();
    reply.set_text(std::string(records.text_of(kLists, request.name())));
    if (reply.text().empty()) return no_such_list(target_, request.name());
    reply.set_revision(records.revision_of(kLists, request.name()));
    return grpc::Status::OK;
}

grpc::Status AclCalls::test(const v1::AclTestRequest& request, v1::AclTestReply& reply) const {
    const auto verdict =
        target_.access.test_rules({request.words().begin(), request.words().end()});
    if (!verdict.ok()) return status_of(verdict.error());
    reply.set_allowed(verdict->allowed);
    reply.set_reason(verdict->text);
    reply.mutable_groups()->Add(verdict->groups.begin(), verdict->groups.end());
    return grpc::Status::OK;
}

grpc::Status AclCalls::put(const grpc::ServerContext& context, const v1::AclPutRequest& request,
                           v1::AclReply& reply) const {
    AdminChange& audited = AdminCall::of(context).change;
    audited = {rules_now(request.name()), request.text()};
    reply.set_created(audited.before == "none" && !request.dry_run());
    Wanted wanted{if_revisions_of(request, request.name())};
    grpc::Status status = check(request.name(), request.text(), nullptr, wanted, reply);
    if (!status.ok()) return status;
    check_joined(wanted.lists, reply);
    status = change(wanted, trial_of(request.dry_run()), reply);
    reply.set_revision((*reply.mutable_revisions())[request.name()]);
    reply.clear_revisions();
    return status;
}

grpc::Status AclCalls::remove(const grpc::ServerContext& context,
                              const v1::AclRemoveRequest& request, v1::AclReply& reply) const {
    AdminChange& audited = AdminCall::of(context).change;
    audited = {rules_now(request.name()), "none"};
    v1::RulesTrialQuestion trial = trial_of(request.dry_run());
    trial.set_open(request.open());
    if (is_closed_without_lists(target_)) {
        if (grpc::Status held = target_.definitions.require(
                request.dry_run(), kLists, request.name(), if_revision_of(request));
            !held.ok())
            return held;
        if (!request.open()) return no_such_list(target_, request.name());
        audited = {"closed without a list", "open"};
        return reopen(trial, reply);
    }
    if (request.name().empty())
        return grpc::Status(grpc::StatusCode::INVALID_ARGUMENT,
                            "expected the name of a list; only a cluster that is closed "
                            "without any list needs none");
    if (request.open()) audited.after += ", and open if it was the last";
    return change({if_revisions_of(request, request.name()), {{request.name(), ""}}}, trial, reply);
}

grpc::Status AclCalls::apply(const grpc::ServerContext& context, const v1::AclApplyRequest& request,
                             v1::AclReply& reply) const {
    AdminCall& call = AdminCall::of(context);
    std::map<std::string, AdminChange> audited;
    const auto act = [&] {
        Wanted wanted{{request.if_revisions().begin(), request.if_revisions().end()}};
        const RulesChanges& changes = wanted.lists;
        if (grpc::Status valid = check(request, wanted, reply); !valid.ok()) return valid;
        for (const auto& [name, text] : changes) {
            call.on += (call.on.empty() ? "" : ",") + name;
            audited[name] = {rules_now(name), text.empty() ? "none" : text};
        }
        v1::RulesTrialQuestion trial = trial_of(request.dry_run());
        if (request.dry_run()) *trial.mutable_context() = request.context();
        // Until then, a new tenant gets no mark and needs no rule.
        if (trial.has_context() && !target_.membership.has(cluster::Feature::ClosedRights)) {
            for (auto& tenant : *trial.mutable_context()->mutable_tenants())
                tenant.second.clear();
        }
        if (!changes.empty()) return change(wanted, trial, reply);
        if (trial.context().ByteSizeLong() > 0)
            try_rules_on_nodes(NodeAsker(target_.nodes), changes, trial, reply);
        return write(wanted, trial, reply);
    };
    grpc::Status status = act();
    if (!status.ok() || request.dry_run()) return status;
    call.note(status);
    for (const auto& [name, each] : audited)
        call.note_part(each.after == "none" ? "acl remove" : "acl put", name, each);
    return status;
}

grpc::Status AclCalls::check(const v1::AclApplyRequest& request, Wanted& wanted,
                             v1::AclReply& reply) const {
    RulesChanges& changes = wanted.lists;
    for (const std::string& name : request.remove())
        changes[name] = "";
    // Only a dry run may count on tenants that are yet to be created.
    const v1::AclContext& context =
        request.dry_run() ? request.context() : v1::AclContext::default_instance();
    for (const auto& list : request.put()) {
        if (grpc::Status valid = check(list.first, list.second, &context, wanted, reply);
            !valid.ok())
            return valid;
    }
    if (!request.put().empty()) check_joined(changes, reply);
    const cluster::BrokerRecords records = target_.definitions.records();
    for (const auto& list : request.put()) {
        if (changes.at(list.first) != records.text_of(kLists, list.first)) continue;
        changes.erase(list.first);
        (*reply.mutable_revisions())[list.first] = records.revision_of(kLists, list.first);
    }
    reply.mutable_changed()->insert(changes.begin(), changes.end());
    return grpc::Status::OK;
}

void AclCalls::check_joined(const RulesChanges& changes, v1::AclReply& reply) const {
    for (const std::string& warning : target_.access.joined_warnings(changes))
        reply.add_warnings(warning);
}

std::string AclCalls::rules_now(const std::string& name) const {
    const std::string text(target_.definitions.records().text_of(kLists, name));
    return text.empty() ? "none" : text;
}

grpc::Status AclCalls::check(const std::string& name, const std::string& text,
                             const v1::AclContext* context, Wanted& wanted,
                             v1::AclReply& reply) const {
    Result<CheckedRules> checked = target_.access.check_rules(name, text);
    if (!checked.ok()) return status_of(checked.error());
    // An empty text would remove the list.
    if (checked->text.empty()) return change_status("ACL", name, cluster::MetaCode::Invalid);
    if (context == nullptr || checked->text != rules_now(name)) {
        const v1::AclContext& around =
            context != nullptr ? *context : v1::AclContext::default_instance();
        if (const Status meant = check_meaning(target_, name, *checked, around); !meant.ok())
            return status_of(meant.error());
        wanted.tenants[name] = named_tenants(*checked, around);
    }
    wanted.lists[name] = std::move(checked->text);
    for (const std::string& warning : checked->warnings)
        reply.add_warnings(warning);
    return grpc::Status::OK;
}

grpc::Status AclCalls::reopen(const v1::RulesTrialQuestion& trial, v1::AclReply& reply) const {
    // The nodes heed `open` only with a change, so they try the removal of a list that is absent.
    try_rules_on_nodes(NodeAsker(target_.nodes), {{"none", ""}}, trial, reply);
    reply.set_opens_all_topics(reply.opens_all_topics() || !reply.counted_all());
    if (reply.opens_all_topics())
        reply.add_opens(
            "every topic for all clients, unless an ACL file, a token or the auth hook limits "
            "them");
    grpc::Status status = target_.definitions.write(trial.rights(), [](cluster::ChangeList& list) {
        list.put(cluster::RecordKind::User, kAclRemovedKey, "1");
        list.put(cluster::RecordKind::User, kAclClosedKey, "");
        return grpc::Status::OK;
    });
    if (status.ok() && !trial.rights() && reply.opens_all_topics())
        log_.warn({"acl_last_list_removed", "the last ACL list was removed; every topic is open"},
                  {{"list", ""}});
    return status;
}

grpc::Status AclCalls::write(const Wanted& wanted, const v1::RulesTrialQuestion& trial,
                             v1::AclReply& reply) const {
    bool absent = false;
    const auto plan = [&](cluster::ChangeList& list) {
        for (const auto& [name, revision] : wanted.if_revisions)
            list.require(kLists, name, revision);
        for (const auto& [name, text] : wanted.lists) {
            absent = text.empty() && list.read().text_of(kLists, name).empty();
            const auto named = wanted.tenants.find(name);
            list.put(kLists, name, text,
                     named != wanted.tenants.end() ? named->second : std::string_view());
        }
        if (trial.rights() || wanted.lists.empty()) return grpc::Status::OK;
        return change_status(
            prepare_rules_change(target_, wanted.lists, trial.open(), log_, wanted.if_revisions));
    };
    cluster::NewRevisions revisions;
    grpc::Status status = target_.definitions.write(trial.rights(), plan, &revisions);
    // Only after the write, because a node that is behind or cut off may lack the list.
    if (status.ok() && absent && wanted.lists.size() == 1)
        return not_found("ACL", wanted.lists.begin()->first);
    for (const auto& [name, revision] : revisions) {
        if (revision != 0) (*reply.mutable_revisions())[name] = revision;
    }
    return status;
}

grpc::Status AclCalls::change(const Wanted& wanted, const v1::RulesTrialQuestion& trial,
                              v1::AclReply& reply) const {
    const RulesChanges& changes = wanted.lists;
    const std::string& name = changes.begin()->first;
    const bool none_left = leaves_no_list(target_.definitions.rules(), changes);
    const bool opens =
        none_left && (trial.open() || !target_.membership.has(cluster::Feature::ClosedRights));
    try_rules_on_nodes(NodeAsker(target_.nodes), changes, trial, reply);
    // A node that has not answered may have no ACL file.
    reply.set_opens_all_topics(opens && (reply.opens_all_topics() || !reply.counted_all()));
    if (reply.opens_all_topics()) {
        reply.add_warnings(
            "removing the last ACL list opens every topic to all clients, unless an ACL file, a "
            "token or the auth hook limits them");
    } else if (none_left && !opens) {
        reply.add_warnings(
            "without the last ACL list the cluster stays closed: a client may do only what an ACL "
            "file, a token, the auth hook or an open tenant allows; `quoratectl acl remove --open` "
            "opens every topic");
    }
    for (const std::string& line : target_.access.opened_by_lists(changes, opens))
        reply.add_opens(line);
    grpc::Status status = write(wanted, trial, reply);
    if (!status.ok() || trial.rights()) return status;
    if (reply.opens_all_topics())
        log_.warn({"acl_last_list_removed", "the last ACL list was removed; every topic is open"},
                  {{"list", name}});
    if (reply.subscriptions_ended() > 0) {
        log_.warn({"acl_change_ended_subscriptions", "ACL change ended subscriptions"},
                  {{"list", name},
                   {"subscriptions", reply.subscriptions_ended()},
                   {"clients", reply.clients_affected()},
                   {"counted_all", reply.counted_all()}});
    }
    return status;
}

}  // namespace quorate::broker
