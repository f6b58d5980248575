#include "broker/ctl/staged_apply.h"

#include <algorithm>

#include <fmt/format.h>

#include "broker/ctl/progress.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/tenant_plan.h"
#include "broker/ctl/text.h"
#include "proto/mqtt/mount.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kStageRequestBytes = 512U << 10U;

}  // namespace

std::optional<Refusal> StagedApply::begin(const v1::ApplyBeginRequest& options) {
    return call("Apply.ApplyBegin", options);
}

std::optional<Refusal> StagedApply::overtaken() {
    v1::ApplyStageRequest nothing;
    *nothing.mutable_stage() = stage_;
    std::optional<Refusal> refusal = call("Apply.ApplyStage", nothing);
    return refusal && refusal->aborted ? refusal : std::nullopt;
}

std::optional<Refusal> StagedApply::carry_out(const DesiredState& wanted,
                                              const Removals& removals) {
    std::optional<Refusal> refusal = stage_tenants(wanted, removals);
    if (!refusal) refusal = stage_queues(wanted, removals);
    if (!refusal) refusal = stage_users(wanted, removals);
    if (!refusal) refusal = stage_lists(wanted, removals);
    if (refusal && !refusal->aborted) refusal->text += ". Nothing was applied";
    if (refusal) return refusal;
    const v1::ApplyBeginRequest& options = stage_.options();
    if (stage_.conflicts() > 0 && !options.force()) stage_.mutable_options()->set_dry_run(true);
    v1::ApplySwitchRequest asked;
    *asked.mutable_stage() = stage_;
    if (!wanted.connectors.empty()) {
        v1::ConnectorPutRequest& files = *asked.mutable_connectors();
        files.set_file(wanted.connectors.begin()->first);
        files.set_text(wanted.connectors.begin()->second);
        files.mutable_more_files()->insert(std::next(wanted.connectors.begin()),
                                           wanted.connectors.end());
    }
    asked.mutable_remove_connectors()->Add(removals.connectors.begin(), removals.connectors.end());
    asked.set_delete_data(removals.delete_data);
    refusal = call("Apply.ApplySwitch", asked);
    if (refusal && refusal->code == ExitCode::Unavailable && !request_.dry_run)
        refusal->text +=
            ". The cluster has the old state or all of the new one; repeat the command";
    return refusal;
}

std::optional<Refusal> StagedApply::stage_tenants(const DesiredState& wanted,
                                                  const Removals& removals) {
    constexpr int kTenantsPerRequest = 2000;
    const auto make_room = [this] {
        const bool full = next_.tenants_size() + next_.remove_tenants_size() >= kTenantsPerRequest;
        return full ? flush() : std::nullopt;
    };
    const auto name_later = [this](const auto& queues) {
        for (const auto& each : queues) {
            if (each.tenant().empty()) next_.add_later_queues(each.name());
        }
    };
    for (const ListedTenant& each : wanted.tenants) {
        if (auto refusal = make_room()) return refusal;
        if (next_.tenants().empty() && !wanted.queues.empty()) {
            name_later(wanted.queues);
            name_later(removals.queues);
        }
        (*next_.add_tenants() = put_request(each.record)).set_reuse(removals.reuse);
    }
    for (const std::string& name : removals.tenants) {
        if (auto refusal = make_room()) return refusal;
        next_.add_remove_tenants(name);
        next_.set_delete_data(removals.delete_data);
    }
    return flush();
}

std::optional<Refusal> StagedApply::stage_queues(const DesiredState& wanted,
                                                 const Removals& removals) {
    if (wanted.queues.empty()) return std::nullopt;
    next_.mutable_queues()->Add(wanted.queues.begin(), wanted.queues.end());
    next_.mutable_remove_queues()->Add(removals.queues.begin(), removals.queues.end());
    next_.set_delete_data(removals.delete_data);
    for (const ListedTenant& each : wanted.tenants) {
        std::string prefix = mqtt::tenant_prefix(each.record.name, each.record.prefix);
        prefix.pop_back();  // The level of the prefix belongs to the tenant too.
        const std::string root = mqtt::tenant_root(each.record.name);
        const auto concerns = [&](const v1::DeclaredQueuePutRequest& queue) {
            if (!queue.tenant().empty()) return queue.tenant() == each.record.name;
            return queue.filter().starts_with(prefix) || queue.filter().starts_with(root);
        };
        if (std::ranges::any_of(wanted.queues, concerns))
            *next_.add_queue_tenants() = put_request(each.record);
    }
    return flush();
}

std::optional<Refusal> StagedApply::stage_users(const DesiredState& wanted,
                                                const Removals& removals) {
    Progress progress(request_, "");
    std::size_t bytes = 0;
    std::size_t count = 0;
    std::string_view file;
    for (const ImportedUser& user : wanted.users) {
        if (std::exchange(file, user.file) != user.file || bytes >= kStageRequestBytes) {
            if (auto refusal = flush()) return refusal;
            next_.mutable_users()->set_file(escaped(user.file));
            progress.update(counted(count, "user") + " staged");
            bytes = 0;
        }
        v1::UserImportRequest::Line& line = *next_.mutable_users()->add_lines();
        line.set_text(user.name + ":" + user.entry.value_or(""));
        line.set_number(user.line);
        bytes += line.text().size();
        ++count;
    }
    bytes = kStageRequestBytes;
    for (const std::string& name : removals.users) {
        if (bytes >= kStageRequestBytes) {
            if (auto refusal = flush()) return refusal;
            bytes = 0;
        }
        next_.mutable_users()->add_remove(name);
        bytes += name.size() + sizeof(uint64_t);
    }
    return flush();
}

std::optional<Refusal> StagedApply::stage_lists(const DesiredState& wanted,
                                                const Removals& removals) {
    for (const std::string& name : removals.lists)
        next_.mutable_lists()->add_remove(name);
    for (const auto& [name, text] : wanted.lists) {
        if (auto refusal =
                next_.ByteSizeLong() + text.size() > kStageRequestBytes ? flush() : std::nullopt)
            return refusal;
        (*next_.mutable_lists()->mutable_put())[name] = text;
    }
    return flush();
}

std::optional<Refusal> StagedApply::flush() {
    if (next_.ByteSizeLong() == 0) return std::nullopt;
    *next_.mutable_stage() = stage_;
    return call("Apply.ApplyStage", std::exchange(next_, {}));
}

std::optional<Refusal> StagedApply::call(const char* method,
                                         const google::protobuf::Message& asked) {
    v1::ApplyReply reply;
    if (auto refusal = client_.call({method}, asked, reply)) return refusal;
    stage_ = reply.stage();
    opens_.insert(opens_.end(), reply.opens().begin(), reply.opens().end());
    for (const v1::ApplyReply::Conflict& each : reply.conflicts())
        conflict_lines_.push_back(fmt::format("{} {}: {}", each.kind(), each.name(), each.why()));
    for (const std::string& warning : reply.warnings())
        remark("warning: " + warning);
    return std::nullopt;
}

}  // namespace quorate::ctl
