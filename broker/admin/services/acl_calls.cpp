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
    for (const auto& [name, text] : target_.definitions.rules()) {
        v1::AclSummary& list = *reply.add_lists();
        list.set_name(name);
        list.set_bytes(static_cast<uint32_t>(text.size()));
        list.set_owner(target_.definitions.owner_of(cluster::RecordKind::Rules, name));
    }
    return grpc::Status::OK;
}

grpc::Status AclCalls::get(const v1::AclGetRequest& request, v1::AclGetReply& reply) const {
    const cluster::MetaRules rules = target_.definitions.rules();
    const auto found = rules.find(request.name());
    if (found == rules.end()) return no_such_list(target_, request.name());
    reply.set_text(found->second);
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
    RulesChanges changes;
    const grpc::Status valid = check(request.name(), request.text(), nullptr, changes, reply);
    if (valid.ok()) check_joined(changes, reply);
    return valid.ok() ? change(changes, trial_of(request.dry_run()), reply) : valid;
}

grpc::Status AclCalls::remove(const grpc::ServerContext& context,
                              const v1::AclRemoveRequest& request, v1::AclReply& reply) const {
    AdminChange& audited = AdminCall::of(context).change;
    audited = {rules_now(request.name()), "none"};
    v1::RulesTrialQuestion trial = trial_of(request.dry_run());
    trial.set_open(request.open());
    if (is_closed_without_lists(target_)) {
        if (!request.open()) return no_such_list(target_, request.name());
        audited = {"closed without a list", "open"};
        return reopen(trial, reply);
    }
    if (request.name().empty())
        return grpc::Status(grpc::StatusCode::INVALID_ARGUMENT,
                            "expected the name of a list; only a cluster that is closed "
                            "without any list needs none");
    if (request.open()) audited.after += ", and open if it was the last";
    return change({{request.name(), ""}}, trial, reply);
}

grpc::Status AclCalls::apply(const grpc::ServerContext& context, const v1::AclApplyRequest& request,
                             v1::AclReply& reply) const {
    AdminCall& call = AdminCall::of(context);
    std::map<std::string, AdminChange> audited;
    const auto act = [&] {
        RulesChanges changes;
        if (grpc::Status valid = check(request, changes, reply); !valid.ok()) return valid;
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
        if (!changes.empty()) return change(changes, trial, reply);
        if (trial.context().ByteSizeLong() > 0)
            try_rules_on_nodes(NodeAsker(target_.nodes), changes, trial, reply);
        return grpc::Status::OK;
    };
    grpc::Status status = act();
    if (!status.ok() || request.dry_run()) return status;
    call.note(status);
    for (const auto& [name, each] : audited)
        call.note_part(each.after == "none" ? "acl remove" : "acl put", name, each);
    return status;
}

grpc::Status AclCalls::check(const v1::AclApplyRequest& request, RulesChanges& changes,
                             v1::AclReply& reply) const {
    for (const std::string& name : request.remove())
        changes[name] = "";
    // Only a dry run may count on tenants that are yet to be created.
    const v1::AclContext& context =
        request.dry_run() ? request.context() : v1::AclContext::default_instance();
    for (const auto& list : request.put()) {
        if (grpc::Status valid = check(list.first, list.second, &context, changes, reply);
            !valid.ok())
            return valid;
    }
    if (!request.put().empty()) check_joined(changes, reply);
    for (const auto& list : request.put()) {
        if (changes.at(list.first) == rules_now(list.first)) changes.erase(list.first);
    }
    reply.mutable_changed()->insert(changes.begin(), changes.end());
    return grpc::Status::OK;
}

void AclCalls::check_joined(const RulesChanges& changes, v1::AclReply& reply) const {
    for (const std::string& warning : target_.access.joined_warnings(changes))
        reply.add_warnings(warning);
}

std::string AclCalls::rules_now(const std::string& name) const {
    const cluster::MetaRules rules = target_.definitions.rules();
    const auto found = rules.find(name);
    return found == rules.end() ? "none" : found->second;
}

grpc::Status AclCalls::check(const std::string& name, const std::string& text,
                             const v1::AclContext* context, RulesChanges& changes,
                             v1::AclReply& reply) const {
    Result<CheckedRules> checked = target_.access.check_rules(name, text);
    if (!checked.ok()) return status_of(checked.error());
    // An empty text would remove the list.
    if (checked->text.empty()) return change_status("ACL", name, cluster::MetaCode::Invalid);
    if (context == nullptr || checked->text != rules_now(name)) {
        const Status meant =
            check_meaning(target_, name, *checked,
                          context != nullptr ? *context : v1::AclContext::default_instance());
        if (!meant.ok()) return status_of(meant.error());
    }
    changes[name] = std::move(checked->text);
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
    if (trial.rights()) return grpc::Status::OK;
    grpc::Status status = change_status(
        "ACL", "",
        target_.definitions.change_records({{kAclRemovedKey, "1"}, {kAclClosedKey, std::nullopt}}));
    if (status.ok() && reply.opens_all_topics())
        log_.warn({"acl_last_list_removed", "the last ACL list was removed; every topic is open"},
                  {{"list", ""}});
    return status;
}

grpc::Status AclCalls::change(const RulesChanges& changes, const v1::RulesTrialQuestion& trial,
                              v1::AclReply& reply) const {
    const std::string& name = changes.begin()->first;
    const bool dry_run = trial.rights();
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
    if (dry_run) return change_status("ACL", name, target_.definitions.change_rules(changes, true));
    if (const Status ready = prepare_rules_change(target_, changes, trial.open(), log_);
        !ready.ok())
        return status_of(ready.error());
    grpc::Status status =
        change_status("ACL", name, target_.definitions.change_rules(changes, false));
    if (!status.ok()) return status;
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
