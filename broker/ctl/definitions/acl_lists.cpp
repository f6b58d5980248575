// ACL lists as a kind of definition. A list is a whole file, and desired_state.cpp names it.
#include <fmt/format.h>

#include "broker/ctl/acl_context.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/rights_output.h"
#include "broker/ctl/text.h"

namespace quorate::ctl {
namespace {

Outcome list_stored_lists(Plan& plan, Listing& out) {
    v1::AclListReply names;
    if (auto refusal = plan.client.call({"Admin.AclList"}, names)) return refusal;
    for (const v1::AclSummary& list : names.lists()) {
        v1::AclGetRequest asked;
        asked.set_name(list.name());
        v1::AclGetReply reply;
        if (auto refusal = plan.client.call({"Admin.AclGet"}, asked, reply)) return refusal;
        const bool own = list.owner() == plan.flags.owner;
        out.records[list.name()] = {
            reply.text(), list.owner(),
            plan.state.surplus_lists.contains(list.name()) && (own || list.owner().empty())};
        if (own && !plan.flags.prune && plan.state.former_lists.contains(list.name()))
            remark(
                fmt::format("warning: the ACL list {} stays in force, and may be an earlier "
                            "copy of one of the files; --prune removes it",
                            list.name()));
    }
    return std::nullopt;
}

void stage_lists(const Plan& /*plan*/, std::span<const Definition> batch,
                 v1::ApplyStageRequest& to) {
    for (const Definition& each : batch) {
        if (each.removed()) {
            to.mutable_lists()->add_remove(each.name);
        } else {
            (*to.mutable_lists()->mutable_put())[each.name] = each.text;
        }
    }
}

// Lists that one request cannot hold are tried in halves. No client will ever have the rights of a
// half, so only a trial of the `whole` change tells what it does to them.
Outcome try_lists(Plan& plan, std::span<Definition> wanted, std::span<const Definition> removed,
                  bool whole) {
    v1::AclApplyRequest trial;
    for (const Definition& each : removed)
        trial.add_remove(each.name);
    for (const Definition& each : wanted) {
        if (each.before != each.text) (*trial.mutable_put())[each.name] = each.text;
    }
    const bool all_clients = trial.ByteSizeLong() <= kChangeBytesMax &&
                             add_acl_context(plan.state.of(kTenants), plan.state.of(kUsers),
                                             whole && plan.request.dry_run, trial);
    if (trial.ByteSizeLong() > kChangeBytesMax && wanted.size() > 1) {
        if (whole)
            remark(
                "warning: the ACL lists that change exceed 2 MiB, so they are tried in parts, "
                "and the clients whose rights change are not counted");
        const std::size_t half = wanted.size() / 2;
        if (auto refusal = try_lists(plan, wanted.first(half), removed, false)) return refusal;
        return try_lists(plan, wanted.subspan(half), removed, false);
    }
    v1::AclReply reply;
    // Without a list of its own, a half could seem to remove the last one.
    if (whole ? trial.ByteSizeLong() > 0 : !trial.put().empty()) {
        trial.set_dry_run(true);
        if (auto refusal = plan.client.call({"Admin.AclApply"}, trial, reply)) return refusal;
    }
    for (Definition& each : wanted) {
        const auto changed = reply.changed().find(each.name);
        each.after = changed != reply.changed().end() ? changed->second : each.before;
    }
    if (!all_clients) reply.set_counted_all(false);
    if (whole && plan.request.dry_run && reply.clients_gaining() + reply.clients_losing() > 0)
        tell_changed_rights(plan.request, reply);
    for (const std::string& warning : reply.warnings())
        remark("warning: " + warning);
    if (whole && reply.subscriptions_ended() > 0)
        remark(fmt::format("warning: the new lists end {} of {}",
                           counted(reply.subscriptions_ended(), "subscription"),
                           counted(reply.clients_affected(), "connected client")));
    if (whole) plan.trial = std::move(reply);
    return std::nullopt;
}

}  // namespace

const DefinitionKind kAclLists{
    .name = "acl",
    .plural = "ACL lists",
    .section = "rules",
    .count_max = 64,
    .file_bytes_max = 256U << 10U,
    .list = list_stored_lists,
    .compare = [](Plan& plan, std::span<Definition> wanted,
                  std::span<Definition> removed) { return try_lists(plan, wanted, removed, true); },
    .stage = stage_lists};

}  // namespace quorate::ctl
