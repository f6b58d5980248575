#include "broker/admin/tenant_marks.h"

#include <algorithm>
#include <deque>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "broker/admin/apply/stage_builder.h"
#include "broker/inspect/requests.h"
#include "broker/tenants/unmarked.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kMarksPerPart = 1000;
constexpr int kMarkingAttempts = 3;
constexpr std::chrono::seconds kMarkingWarnsEvery{60};

struct SelectedTenants {
    std::set<std::string, std::less<>> names;  // may hold "*"
    std::string silent;                        // a member that has not answered; empty: none
};

Result<SelectedTenants> ask_for_selected(const AdminTarget& target) {
    const Result<cluster::ClusterSummary> summary = target.membership.local_summary();
    if (!summary.ok()) return summary.error();
    v1::RulesTrialQuestion question;
    question.set_selected_tenants(true);
    SelectedTenants selected;
    const auto answered = NodeAsker(target.nodes).ask_all<requests::TryRules>(question).parts;
    for (const auto& [node, part] : answered)
        selected.names.insert(part.selected_tenants().begin(), part.selected_tenants().end());
    if (answered.empty()) selected.silent = "that was asked";
    for (const cluster::NodeSummary& node : summary->nodes) {
        const bool stays =
            node.state == cluster::NodeState::Active || node.state == cluster::NodeState::Draining;
        if (stays && !answered.contains(node.node)) selected.silent = node.name;
    }
    return selected;
}

// A stage changes many records in one step, and only if they are still as they were read.
Result<cluster::MetaAnswer> store_marks(const AdminTarget& target,
                                        const cluster::BrokerRecords& records,
                                        std::span<const mqtt::TenantRecord> marked) {
    v1::Stage stage;
    begin_stage(records.staging->switched(), stage);
    uint32_t parts = 0;
    while (!marked.empty()) {
        std::deque<std::string> texts;
        cluster::StageChanges part{stage.id(), stage.base(), parts++, 0, {}};
        for (; !marked.empty() && part.changes.size() < kMarksPerPart; marked = marked.subspan(1)) {
            constexpr auto kKind = cluster::RecordKind::User;
            const std::string& key = texts.emplace_back(mqtt::tenant_key(marked.front().name));
            part.changes.push_back({kKind, key, records.staging->writer_of(kKind, key), false,
                                    texts.emplace_back(mqtt::tenant_text(marked.front())),
                                    hash64(*records.users->find(key))});
        }
        Result<cluster::MetaAnswer> answer = target.definitions.stage(std::move(part), false);
        if (!answer.ok() || answer->code != cluster::MetaCode::Applied) return answer;
    }
    return target.definitions.switch_stage({stage.id(), parts});
}

Status try_marking(const AdminTarget& target, const Log& log) {
    const cluster::BrokerRecords records = target.definitions.records();
    const auto tenants = records.users->tenants();
    if (!awaits_marks(tenants.get())) return {};
    const Result<SelectedTenants> selected = ask_for_selected(target);
    if (!selected.ok()) return selected.error();
    std::vector<mqtt::TenantRecord> marked;
    std::size_t open = 0;
    std::string waiting;
    for (const Tenant& tenant : tenants->unmarked()) {
        const bool ruled =
            selected->names.contains("*") || selected->names.contains(tenant.record.name);
        if (!ruled && !selected->silent.empty()) {
            waiting = tenant.record.name;
            continue;
        }
        marked.emplace_back(tenant.record).access =
            ruled ? mqtt::TenantAccess::Closed : mqtt::TenantAccess::Open;
        open += ruled ? 0 : 1;
    }
    if (!marked.empty()) {
        const Result<cluster::MetaAnswer> answer = store_marks(target, records, marked);
        if (!answer.ok()) return answer.error();
        if (answer->code != cluster::MetaCode::Applied)
            return Error{ErrorCode::Stale, to_string(answer->code)};
        log.info({"tenants_marked", "the tenants that no ACL rule selects are now marked open"},
                 {{"open", open}, {"closed", marked.size() - open}});
    }
    if (waiting.empty()) return {};
    return Error{ErrorCode::Unavailable,
                 fmt::format("tenants such as {} are neither open nor closed yet, because the node "
                             "{} has not said which of them its ACL files select; start or remove "
                             "that node, or mark them with `quoratectl tenant set`",
                             waiting, selected->silent)};
}

}  // namespace

Status mark_tenants(const AdminTarget& target, const Log& log) {
    Status done;
    if (!target.membership.has(cluster::Feature::ClosedRights)) return done;
    for (int attempt = 0; attempt < kMarkingAttempts; ++attempt) {
        done = try_marking(target, log);
        if (done.ok() || done.error().code != ErrorCode::Stale) return done;
    }
    return Error{ErrorCode::Unavailable,
                 "the tenants are being marked as open or closed; try again"};
}

void TenantMarker::supervise(const TenantTable* tenants) {
    if (thread_.running() || !awaits_marks(tenants) ||
        !target_.membership.has(cluster::Feature::ClosedRights))
        return;
    const Result<cluster::ClusterSummary> summary = target_.membership.local_summary();
    if (!summary.ok() || summary->meta_leader != summary->self) return;
    // Its switch would end the stage of an apply that is under way.
    if (!target_.definitions.records().staging->stages().empty()) return;
    // The node whose start has raised the level answers only a moment later.
    if (next_warning_ == std::chrono::steady_clock::time_point())
        next_warning_ = std::chrono::steady_clock::now() + kMarkingWarnsEvery / 4;
    const auto round = [this] {
        const Status marked = mark_tenants(target_, log_);
        if (const auto now = std::chrono::steady_clock::now();
            !marked.ok() && now >= next_warning_) {
            next_warning_ = now + kMarkingWarnsEvery;
            log_.warn({"tenant_marks_waiting", "some tenants are neither open nor closed yet"},
                      {{"why", marked.error().message}});
        }
        return std::nullopt;
    };
    thread_.try_start({}, round).ignore_because("the next call tries again");
}

}  // namespace quorate::broker
