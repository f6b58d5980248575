#include "broker/admin/apply/switch_call.h"

#include <algorithm>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/apply/stage_builder.h"
#include "broker/admin/connector_views.h"
#include "broker/admin/queues/queue_views.h"
#include "broker/admin/rules_impact.h"
#include "broker/admin/rules_write.h"
#include "broker/admin/tenants/tenant_views.h"
#include "cluster/meta/revisions.h"
#include "proto/base/user_line.h"

namespace quorate::broker {
namespace {

std::string audited_user(std::string_view entry) {
    if (entry.empty()) return "none";
    const std::string_view groups = groups_of_entry(entry);
    return groups.empty() ? "a user" : fmt::format("a user in {}", groups);
}

SwitchCall::Act user_act(const cluster::RecordChange& change, const std::string* stored) {
    const std::string_view before = stored != nullptr ? *stored : std::string_view();
    SwitchCall::Act act;
    act.act = change.text.empty() ? "user remove" : "user put";
    act.on = change.name;
    act.before = audited_user(before);
    act.after = audited_user(change.text);
    if (!before.empty() && !change.text.empty() &&
        before.substr(0, before.find(':')) != change.text.substr(0, change.text.find(':')))
        act.after += ", with a new password";
    return act;
}

SwitchCall::Act tenant_act(const cluster::RecordChange& change, const cluster::UserTable& before) {
    const std::string name(change.name.substr(mqtt::kTenantKeyPrefix.size()));
    if (change.text == mqtt::kForgetTenant) return {"tenant forget", name, "a tombstone", "none"};
    const auto stored = stored_tenant(before, name);
    const auto wanted = mqtt::parse_tenant(change.name, change.text);
    const char* const put = stored ? "tenant set" : "tenant create";
    return {wanted && wanted->active() ? put : "tenant remove", name, audited_tenant(stored),
            audited_tenant(wanted)};
}

SwitchCall::Act queue_act(const cluster::RecordChange& change, const cluster::UserTable& before) {
    const std::string name(change.name.substr(cluster::kQueueKeyPrefix.size()));
    const auto stored = stored_queue(before, name);
    const auto wanted = cluster::QueueRecord::parse(change.name, change.text);
    const char* const put = stored ? "queue set" : "queue create";
    return {wanted ? put : "queue delete", name, audited_queue(stored), audited_queue(wanted)};
}

SwitchCall::Act text_act(const char* kind, std::string_view name, std::string_view before,
                         std::string_view after) {
    constexpr std::size_t kAuditedBytesMax = 256U << 10U;
    SwitchCall::Act act;
    act.act = fmt::format("{} {}", kind, after.empty() ? "remove" : "put");
    act.on = name;
    act.before = before.empty() ? "none" : before.substr(0, kAuditedBytesMax);
    act.after = after.empty() ? "none" : after.substr(0, kAuditedBytesMax);
    return act;
}

// Only the whole stage shows which tenants will exist.
Status check_staged_lists(const AdminTarget& target, const RulesChanges& lists,
                          std::span<const cluster::RecordChange> changes) {
    v1::AclContext context;
    for (const cluster::RecordChange& change : changes) {
        const auto tenant = change.kind == cluster::RecordKind::User
                                ? mqtt::parse_tenant(change.name, change.text)
                                : std::nullopt;
        if (tenant && tenant->active()) (*context.mutable_tenants())[tenant->name] = "";
        if (tenant && !tenant->active()) context.add_removed_tenants(tenant->name);
    }
    for (const auto& [name, text] : lists) {
        if (text.empty()) continue;
        const Result<CheckedRules> checked = target.access.check_rules(name, text);
        if (!checked.ok()) return checked.error();
        if (Status meant = check_meaning(target, name, *checked, context); !meant.ok())
            return meant;
    }
    return {};
}

}  // namespace

grpc::Status SwitchCall::run(AdminChange& audited) {
    *reply_.mutable_stage() = request_.stage();
    grpc::Status status = read_stage();
    if (status.ok()) status = prepare_connectors();
    if (!status.ok()) return status;
    v1::Stage& stage = *reply_.mutable_stage();
    const uint32_t earlier = stage.conflicts();
    StageBuilder trial(parts_.target, reply_);
    for (const auto& [name, revision] : conditions_)
        trial.require(cluster::RecordKind::Connector, name, revision);
    for (const ConnectorSwitch::Entry& each : planned_)
        trial.add(each);
    if (stage.options().dry_run()) {
        status = rehearse(trial.changes());
        return status.ok() ? check_pruned() : status;
    }
    if (trial.refused()) {
        const std::string first = reply_.conflicts().empty()
                                      ? fmt::format("the stage has {} conflicts", stage.conflicts())
                                      : fmt::format("connector {}: {}", reply_.conflicts(0).name(),
                                                    reply_.conflicts(0).why());
        return {grpc::StatusCode::FAILED_PRECONDITION,
                first + "; nothing was applied, and --force overwrites"};
    }
    stage.set_conflicts(earlier);
    reply_.clear_conflicts();
    if (status = rehearse(trial.changes()); !status.ok()) return status;
    status = switch_all(audited);
    if (status.ok()) return start_connectors();
    connectors_->give_up();
    return status;
}

// The leader of `meta` has answered the last part, and this node may not have it yet.
grpc::Status SwitchCall::read_stage() {
    v1::Stage& stage = *reply_.mutable_stage();
    const SystemClock clock;
    const auto deadline = clock.now() + std::chrono::seconds(5);
    ChangeWait wait(parts_.context);
    do {
        before_ = parts_.target.definitions.records();
        // The caller repeats a switch whose node has failed, so only the connectors are left.
        if (before_.staging->switched() == stage.id()) begin_stage(stage.id(), stage);
        if (before_.staging->switched() != stage.base() || before_.rules == nullptr) break;
        if (stage.parts() == 0) return grpc::Status::OK;
        const bool dry_run = stage.options().dry_run();
        staging_ =
            dry_run ? parts_.target.definitions.take_dry_stage(stage.id()) : *before_.staging;
        if (auto changes = staging_.changes_of(stage.id(), stage.parts())) {
            staged_ = std::move(*changes);
            std::ranges::copy_if(staged_, std::back_inserter(changes_),
                                 [](const cluster::RecordChange& each) { return !each.keeps; });
            return grpc::Status::OK;
        }
        if (dry_run) {
            whole_ = false;
            return grpc::Status::OK;
        }
    } while (clock.now() < deadline && wait.pause());
    return stage_overtaken();
}

grpc::Status SwitchCall::prepare_connectors() {
    ConnectorTarget& store = parts_.target.definitions.connectors();
    const Result<std::string> text = joined_text(store, request_.connectors());
    if (!text.ok()) return connector_refusal(text.error());
    if (!text->empty()) {
        auto parsed =
            store.parse(*text, source_name(request_.connectors().file()), GatewayPoints::Required);
        if (!parsed.ok()) return connector_refusal(parsed.error());
        definitions_ = std::move(parsed).value();
    }
    auto conditions = conditions_of(request_.connectors(), definitions_);
    if (!conditions.ok()) return connector_refusal(conditions.error());
    conditions_ = std::move(conditions).value();
    auto prepared =
        store.prepare({*text,
                       {request_.remove_connectors().begin(), request_.remove_connectors().end()},
                       request_.delete_data(),
                       !changes_.empty()});
    if (!prepared.ok()) return connector_refusal(prepared.error());
    connectors_ = std::move(prepared).value();
    auto planned = connectors_->plan();
    if (!planned.ok()) return connector_refusal(planned.error());
    planned_ = std::move(planned).value();
    return grpc::Status::OK;
}

grpc::Status SwitchCall::check_pruned() const {
    for (const std::string& name : request_.remove_connectors()) {
        const std::optional<ConnectorEntry> entry =
            parts_.target.definitions.connectors().find(name);
        if (request_.delete_data() || !entry || entry->version.removing ||
            holds_nothing(*entry, waits_.gather(name).status))
            continue;
        return {grpc::StatusCode::FAILED_PRECONDITION,
                fmt::format("connector {} may hold messages; pruning it needs --delete-data, and "
                            "nothing was applied",
                            name)};
    }
    return grpc::Status::OK;
}

RulesChanges SwitchCall::staged_lists() const {
    RulesChanges lists;
    for (const cluster::RecordChange& change : changes_) {
        if (change.kind == cluster::RecordKind::Rules) lists.emplace(change.name, change.text);
    }
    return lists;
}

// A real run does it too, so that no connector is halted for a switch that `meta` would refuse.
grpc::Status SwitchCall::rehearse(const std::vector<cluster::RecordChange>& of_connectors) {
    // A caller that has met conflicts asks for the rest of them by a dry run of its real stage.
    if (!whole_ && request_.stage().conflicts() == 0)
        reply_.add_warnings(
            "this node does not have all parts of the dry run, so it has not checked the limits "
            "and references of the whole; send all requests to one node");
    const Status meant = check_staged_lists(parts_.target, staged_lists(), changes_);
    if (!meant.ok()) return status_of(meant.error());
    staged_.insert(staged_.end(), of_connectors.begin(), of_connectors.end());
    const cluster::MetaAnswer answer = parts_.target.definitions.records().rehearse(staged_);
    staged_ = {};
    return stage_status(answer);
}

grpc::Status SwitchCall::switch_all(AdminChange& audited) {
    const RulesChanges lists = staged_lists();
    v1::AclReply impact;
    if (!lists.empty()) {
        // If this marks tenants, the stage is overtaken, and the caller begins again.
        const Status ready = prepare_rules_change(parts_.target, lists, false, parts_.log);
        if (!ready.ok()) return status_of(ready.error());
        count_ended_subscriptions(NodeAsker(parts_.target.nodes), lists, impact);
    }
    for (const ConnectorSwitch::Entry& each : planned_) {
        const auto own = conditions_.find(each.name);
        if (each.halts && own != conditions_.end() && own->second != cluster::kAnyRevision)
            own->second = before_.revisions->next(cluster::DefinitionId::Connector, own->second);
    }
    if (const Status halted = connectors_->halt(); !halted.ok())
        return connector_refusal(halted.error());
    if (grpc::Status refused = check_pruned(); !refused.ok()) return refused;
    auto planned = connectors_->plan();
    if (!planned.ok()) return {grpc::StatusCode::ABORTED, planned.error().message};
    planned_ = std::move(planned).value();
    StageBuilder builder(parts_.target, reply_);
    for (const auto& [name, revision] : conditions_)
        builder.require(cluster::RecordKind::Connector, name, revision);
    for (const ConnectorSwitch::Entry& each : planned_)
        builder.add(each);
    if (builder.refused()) return stage_overtaken();
    if (grpc::Status sent = builder.send(); !sent.ok()) return sent;
    const v1::Stage& stage = reply_.stage();
    if (stage.parts() == 0) return grpc::Status::OK;
    const std::vector<Act> acts = describe(audited);
    grpc::Status status =
        stage_status(parts_.target.definitions.switch_stage({stage.id(), stage.parts()}));
    if (!status.ok()) return status;
    for (const Act& act : acts)
        AdminCall::of(parts_.context).note_part(act.act, act.on, {act.before, act.after});
    if (impact.subscriptions_ended() > 0) {
        parts_.log.warn({"acl_change_ended_subscriptions", "ACL change ended subscriptions"},
                        {{"list", lists.begin()->first},
                         {"subscriptions", impact.subscriptions_ended()},
                         {"clients", impact.clients_affected()},
                         {"counted_all", impact.counted_all()}});
    }
    return status;
}

// The entries for the audit log. Many users are only counted, as in an import.
std::vector<SwitchCall::Act> SwitchCall::describe(AdminChange& sum) const {
    constexpr std::ptrdiff_t kUsersAuditedSinglyMax = 100;
    const auto users = std::ranges::count_if(changes_, [](const cluster::RecordChange& each) {
        return each.kind == cluster::RecordKind::User && cluster::is_user(each.name);
    });
    std::vector<Act> acts;
    std::ptrdiff_t removed = 0;
    for (const cluster::RecordChange& change : changes_) {
        if (change.kind == cluster::RecordKind::Rules) {
            const auto stored = before_.rules->find(change.name);
            acts.push_back(text_act("acl", change.name,
                                    stored != before_.rules->end() ? stored->second : "",
                                    change.text));
            continue;
        }
        if (!cluster::is_user(change.name)) {
            const bool queue = change.name.starts_with(cluster::kQueueKeyPrefix);
            acts.push_back((queue ? queue_act : tenant_act)(change, *before_.users));
            continue;
        }
        if (change.text.empty()) ++removed;
        if (users <= kUsersAuditedSinglyMax)
            acts.push_back(user_act(change, before_.users->find(change.name)));
    }
    for (const ConnectorSwitch::Entry& each : planned_) {
        if (each.stored_text == each.wanted_text) continue;
        const std::optional<ConnectorEntry> stored =
            parts_.target.definitions.connectors().find(each.name);
        const auto wanted = std::ranges::find(definitions_, each.name, &ConnectorEntry::name);
        acts.push_back(text_act("connector", each.name, stored ? stored->redacted_text : "",
                                wanted != definitions_.end() ? wanted->redacted_text : ""));
    }
    sum.after = fmt::format("{} users put, {} removed", users - removed, removed);
    return acts;
}

grpc::Status SwitchCall::start_connectors() {
    ChangeWait wait(parts_.context);
    std::vector<std::string> warnings;
    const Status finished = connectors_->finish(warnings);
    reply_.mutable_warnings()->Add(warnings.begin(), warnings.end());
    grpc::Status status = finished.ok() ? grpc::Status::OK : connector_refusal(finished.error());
    std::vector<ConnectorWait::Awaited> awaited;
    for (const ConnectorSwitch::Entry& each : planned_) {
        const auto wanted = std::ranges::find(definitions_, each.name, &ConnectorEntry::name);
        if (wanted != definitions_.end() && !each.record.empty())
            awaited.push_back({*wanted, each.revision});
    }
    if (status.ok() && !awaited.empty())
        status = waits_.await_in_force(wait, std::move(awaited), {});
    for (const std::string& name : request_.remove_connectors()) {
        const auto is_removing = [&] {
            const auto version = parts_.target.definitions.connectors().version_of(name);
            return version && version->removing;
        };
        while (status.ok() && is_removing()) {
            if (!wait.pause())
                status = {grpc::StatusCode::DEADLINE_EXCEEDED,
                          "connector " + name + " is still being removed"};
        }
    }
    if (status.ok()) return status;
    // UNAVAILABLE and ABORTED would tell the caller to try again.
    const bool refused = status.error_code() == grpc::StatusCode::FAILED_PRECONDITION;
    return {refused ? status.error_code() : grpc::StatusCode::DEADLINE_EXCEEDED,
            "the change is applied, but " + status.error_message()};
}

}  // namespace quorate::broker
