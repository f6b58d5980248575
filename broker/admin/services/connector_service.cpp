#include "broker/admin/services/connector_service.h"

#include <algorithm>

#include <quorate/v1/connectors.grpc.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/connector_views.h"
#include "broker/admin/histories/history_source.h"
#include "broker/admin/services/browse_calls.h"
#include "broker/admin/services/change_wait.h"
#include "broker/admin/services/connector_choice.h"
#include "broker/admin/services/connector_trial.h"
#include "broker/admin/services/connector_wait.h"
#include "broker/admin/services/dead_letter_calls.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/admin_types/quotes.h"
#include "broker/inspect/requests.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

// The audit log writes only the start of a text, but drops an entry of several MiB, which a file
// with aliases can expand to.
void add_audited_text(std::string& out, const ConnectorEntry& entry) {
    constexpr std::size_t kAuditedTextBytesMax = std::size_t{256} << 10U;
    if (out.size() < kAuditedTextBytesMax) out += entry.redacted_text;
}

void add_failed_test(v1::ConnectorTestReply& reply, const std::string& name,
                     const std::string& detail) {
    v1::ConnectorTestReply::Entry& result = *reply.add_results();
    result.set_name(name);
    result.set_detail(detail);
}

v1::ConnectorChangeReply::Entry& add_change(v1::ConnectorChangeReply& reply,
                                            const std::string& name, const std::string& change,
                                            uint64_t revision) {
    v1::ConnectorChangeReply::Entry& entry = *reply.add_connectors();
    entry.set_name(name);
    entry.set_change(change);
    entry.set_revision(revision);
    return entry;
}

class ConnectorService final : public v1::Connectors::Service {
  public:
    explicit ConnectorService(const AdminTarget& target)
        : target_(target), nodes_(target.nodes), browses_(target) {}

    grpc::Status ConnectorList(grpc::ServerContext* context, const v1::ConnectorListRequest*,
                               v1::ConnectorListReply* reply) override {
        const std::vector<ConnectorEntry> entries = store().all();
        if (entries.empty()) return grpc::Status::OK;
        const Reports reports = gather_for(*context, "");
        for (const ConnectorEntry& entry : entries) {
            v1::ConnectorShowReply view;
            describe_connector(entry, reports.status, reports.complete, view);
            reply->add_connectors()->Swap(view.mutable_connector());
        }
        for (v1::Connector& each : *reply->mutable_connectors())
            each.set_owner(
                target_.definitions.owner_of(cluster::RecordKind::Connector, each.name()));
        *reply->mutable_missing() = reports.status.missing();
        return grpc::Status::OK;
    }
    grpc::Status ConnectorShow(grpc::ServerContext* context, const v1::ConnectorRequest* request,
                               v1::ConnectorShowReply* reply) override {
        const std::optional<ConnectorEntry> entry = store().find(request->name());
        if (!entry) return not_found("connector", request->name());
        const Reports reports = gather_for(*context, entry->name);
        describe_connector(*entry, reports.status, reports.complete, *reply);
        reply->mutable_connector()->set_owner(
            target_.definitions.owner_of(cluster::RecordKind::Connector, entry->name));
        const bool admin = AdminCall::of(*context).caller().role == AdminRole::Admin;
        reply->set_definition(admin ? entry->text : entry->redacted_text);
        *reply->mutable_missing() = reports.status.missing();
        return grpc::Status::OK;
    }

    grpc::Status ConnectorPut(grpc::ServerContext* context, const v1::ConnectorPutRequest* request,
                              v1::ConnectorChangeReply* reply) override {
        const Audited audited{AdminCall::of(*context)};
        return put(*context, *request, *reply, audited);
    }
    // A definition names files of a node and where to send them, so this needs the role of put.
    grpc::Status ConnectorTest(grpc::ServerContext* context,
                               const v1::ConnectorTestRequest* request,
                               v1::ConnectorTestReply* reply) override {
        const Audited audited{AdminCall::of(*context)};
        return tests_.run(*context, [&] { return test(*context, *request, *reply, audited); });
    }
    grpc::Status ConnectorBrowse(grpc::ServerContext* context,
                                 const v1::ConnectorBrowseRequest* request,
                                 v1::ConnectorBrowseReply* reply) override {
        const Audited audited{AdminCall::of(*context)};
        const Result<ConnectorEntry> entry = chosen_connector(
            store(), {request->name(), request->text(), request->file(), GatewayPoints::Optional});
        if (!entry.ok()) return connector_refusal(entry.error());
        audited.note({*entry});
        return browses_.browse(*context, *entry, *request, *reply);
    }
    // The audit log gets the definition, and nothing of the message.
    grpc::Status ConnectorTry(grpc::ServerContext* context, const v1::ConnectorTryRequest* request,
                              v1::ConnectorTryReply* reply) override {
        const Audited audited{AdminCall::of(*context)};
        ConnectorEntry tried;
        const Status status = try_connector(store(), *request, *reply, tried);
        if (!tried.name.empty()) audited.note({tried});
        return status.ok() ? grpc::Status::OK : connector_refusal(status.error());
    }
    grpc::Status ConnectorPause(grpc::ServerContext* context, const v1::ConnectorRequest* request,
                                v1::ConnectorChangeReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        return set_paused(*context, *request, true, *reply, change);
    }
    grpc::Status ConnectorResume(grpc::ServerContext* context, const v1::ConnectorRequest* request,
                                 v1::ConnectorChangeReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        return set_paused(*context, *request, false, *reply, change);
    }
    grpc::Status ConnectorRemove(grpc::ServerContext* context, const v1::ConnectorRequest* request,
                                 v1::ConnectorChangeReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        return remove(*context, *request, *reply, change);
    }

    grpc::Status ConnectorSkip(grpc::ServerContext* context,
                               const v1::ConnectorSkipRequest* request,
                               v1::ConnectorSkipReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        return skip_head({target_, *context}, *request, *reply, change);
    }
    grpc::Status DeadLetterList(grpc::ServerContext* context,
                                const v1::DeadLetterListRequest* request,
                                v1::DeadLetterListReply* reply) override {
        grpc::Status status = list_dead_letters({target_, *context}, *request, *reply);
        if (sees_payloads(*context)) return status;
        for (v1::DeadLetter& each : *reply->mutable_dead_letters())
            each.set_cause(cause_without_quotes(each.cause()));
        return status;
    }
    grpc::Status DeadLetterShow(grpc::ServerContext* context,
                                const v1::DeadLetterShowRequest* request,
                                v1::DeadLetterShowReply* reply) override {
        return show_dead_letter({target_, *context}, *request, *reply);
    }
    grpc::Status DeadLetterRedrive(grpc::ServerContext* context,
                                   const v1::DeadLetterChangeRequest* request,
                                   v1::DeadLetterChangeReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        return redrive_dead_letters({target_, *context}, *request, *reply, change);
    }
    grpc::Status DeadLetterPurge(grpc::ServerContext* context,
                                 const v1::DeadLetterChangeRequest* request,
                                 v1::DeadLetterChangeReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        return purge_dead_letters({target_, *context}, *request, *reply, change);
    }

  private:
    using Reports = ConnectorWait::Reports;
    using Awaited = ConnectorWait::Awaited;
    // Known only when the definitions have been read.
    struct Audited {
        AdminCall& call;

        void note(const std::vector<ConnectorEntry>& entries) const {
            call.on.clear();
            for (const ConnectorEntry& entry : entries) {
                call.on += (call.on.empty() ? "" : ",") + entry.name;
                add_audited_text(call.change.after, entry);
            }
        }
    };

    [[nodiscard]] ConnectorTarget& store() const { return target_.definitions.connectors(); }

    [[nodiscard]] static bool sees_payloads(const grpc::ServerContext& context) {
        return includes(AdminCall::of(context).caller().role, AdminRole::Inspect);
    }

    [[nodiscard]] Reports gather_for(const grpc::ServerContext& context,
                                     const std::string& name) const {
        Reports out = waits_.gather(name);
        if (sees_payloads(context)) return out;
        for (v1::ConnectorStatusPart::Run& run : *out.status.mutable_runs())
            run.set_last_error(error_without_quotes(run.last_error()));
        return out;
    }

    grpc::Status put(const grpc::ServerContext& context, const v1::ConnectorPutRequest& request,
                     v1::ConnectorChangeReply& reply, const Audited& audited) const {
        const ChangeWait wait(context);
        const std::string file =
            request.more_files().empty() ? source_name(request.file()) : "all files";
        const Result<std::string> text = joined_text(store(), request);
        if (!text.ok()) return connector_refusal(text.error());
        const auto entries = store().parse(*text, file, GatewayPoints::Required);
        if (!entries.ok()) return connector_refusal(entries.error());
        audited.note(*entries);
        for (const ConnectorEntry& entry : *entries) {
            if (const auto before = store().find(entry.name))
                add_audited_text(audited.call.change.before, *before);
        }
        if (audited.call.change.before.empty()) audited.call.change.before = "none";
        const Result<IfRevisions> conditions = conditions_of(request, *entries);
        if (!conditions.ok()) return connector_refusal(conditions.error());
        const Result<ConnectorsPut> result =
            store().put(*text, file, {request.dry_run(), *conditions});
        if (!result.ok()) return connector_refusal(result.error());
        reply.set_dry_run(request.dry_run());
        for (const std::string& warning : result->warnings)
            reply.add_warnings(warning);
        std::vector<Awaited> awaited;
        for (const ConnectorsPut::Entry& each : result->entries) {
            auto& added = add_change(reply, each.name, each.change, each.revision);
            const auto entry = std::ranges::find(*entries, each.name, &ConnectorEntry::name);
            if (entry == entries->end()) continue;
            awaited.push_back({*entry, each.revision});
            if (request.show_definitions()) added.set_definition(entry->text);
        }
        if (!request.dry_run()) return waits_.await_in_force(wait, std::move(awaited), reply);
        for (const ConnectorEntry& entry : *entries)
            warn_of_excess(entry, reply);
        return grpc::Status::OK;
    }

    void warn_of_excess(const ConnectorEntry& wanted, v1::ConnectorChangeReply& reply) const {
        const auto stored = wanted.history ? store().find(wanted.name) : std::nullopt;
        if (!stored || !stored->history ||
            (wanted.history->age_s >= stored->history->age_s &&
             wanted.history->bytes_max >= stored->history->bytes_max))
            return;
        const std::string client_id = store().queue_of(wanted.name, 0);
        v1::HistoryExcessQuestion limits;
        limits.set_client_id(client_id);
        limits.set_age_seconds(wanted.history->age_s);
        limits.set_bytes_max(wanted.history->bytes_max);
        const auto excess = Leaders(target_).ask<requests::CountHistoryExcess>(
            shard_of(client_id, target_.layout.shards), limits);
        if (!excess.ok()) {
            reply.add_warnings(
                fmt::format("connector {}: its shard did not say how many recorded "
                            "messages the lower limit would delete",
                            wanted.name));
        } else if (excess->removed() > 0) {
            reply.add_warnings(
                fmt::format("connector {}: the lower limit would delete about {} recorded messages",
                            wanted.name, excess->removed()));
        }
    }

    // As for the other kinds, a condition that does not hold comes first.
    [[nodiscard]] grpc::Status missing(const v1::ConnectorRequest& request) const {
        const grpc::Status held =
            target_.definitions.require(request.dry_run(), cluster::RecordKind::Connector,
                                        request.name(), if_revision_of(request));
        return held.ok() ? not_found("connector", request.name()) : held;
    }

    grpc::Status set_paused(const grpc::ServerContext& context, const v1::ConnectorRequest& request,
                            bool paused, v1::ConnectorChangeReply& reply,
                            AdminChange& change) const {
        const ChangeWait wait(context);
        const std::optional<ConnectorEntry> entry = store().find(request.name());
        if (!entry || entry->version.removing) return missing(request);
        if (entry->history && paused) {
            return {grpc::StatusCode::INVALID_ARGUMENT,
                    fmt::format("connector {} is a history, which cannot be paused", entry->name)};
        }
        if (entry->withdrawn && !paused) {
            return {
                grpc::StatusCode::FAILED_PRECONDITION,
                fmt::format("connector {} is not in the {} any more; define it again, or remove it",
                            entry->name,
                            entry->source.empty() ? "applied files"
                                                  : "configuration file of node " + entry->source)};
        }
        change = {entry->paused ? "paused" : "active", paused ? "paused" : "active"};
        const bool same = entry->paused == paused;
        const Result<uint64_t> revision = store().set_paused(
            entry->name, paused, {request.dry_run(), if_revisions_of(request, entry->name)});
        if (!revision.ok()) return connector_refusal(revision.error());
        reply.set_dry_run(request.dry_run());
        const char* const done = paused ? "paused" : "resumed";
        add_change(reply, entry->name, same ? "unchanged" : done, *revision);
        if (request.dry_run()) return grpc::Status::OK;
        return waits_.await_in_force(wait, {{*entry, *revision, !paused}}, reply);
    }

    grpc::Status remove(const grpc::ServerContext& context, const v1::ConnectorRequest& request,
                        v1::ConnectorChangeReply& reply, AdminChange& change) const {
        ChangeWait wait(context);
        const std::optional<ConnectorEntry> entry = store().find(request.name());
        if (!entry) return missing(request);
        change = {entry->redacted_text, "none"};
        v1::ConnectorShowReply view;
        describe_connector(*entry, waits_.gather(entry->name).status, true, view);
        reply.set_dry_run(request.dry_run());
        v1::ConnectorChangeReply::Entry& removed = add_change(reply, entry->name, "removed", 0);
        removed.set_discarded(view.connector().lag() + view.connector().recorded());
        removed.set_dead_letters_discarded(view.connector().dead_letters_kept());
        if (removed.dead_letters_discarded() > 0) {
            reply.add_warnings(fmt::format("the removal also deletes the dead letters of {} ({})",
                                           entry->name, removed.dead_letters_discarded()));
        }
        if (!view.connector().lag_known()) {
            reply.add_warnings(fmt::format(
                "a queue of connector {} has not reported, so more messages may be discarded",
                entry->name));
        }
        if (!entry->source.empty() && !entry->withdrawn) {
            reply.add_warnings(fmt::format(
                "the configuration file of node {} defines connector {}, and creates it again at "
                "the next start or reload",
                entry->source, entry->name));
        }
        if (context.IsCancelled()) return cancelled();
        const Result<uint64_t> begun = store().begin_removal(
            entry->name, {request.dry_run(), if_revisions_of(request, entry->name)});
        if (!begun.ok()) return connector_refusal(begun.error());
        if (request.dry_run()) return grpc::Status::OK;
        do {
            // Any other revision is that of a new connector with the same name.
            const std::optional<ConnectorVersion> stored = store().version_of(entry->name);
            if (!stored || !stored->removing || stored->revision != *begun) return grpc::Status::OK;
        } while (wait.pause());
        return {grpc::StatusCode::DEADLINE_EXCEEDED,
                fmt::format("connector {} is being removed, but its queue is not deleted yet; "
                            "the removal goes on in the background",
                            entry->name)};
    }

    [[nodiscard]] Result<std::vector<ConnectorEntry>> to_test(
        const v1::ConnectorTestRequest& request) const {
        std::vector<ConnectorEntry> entries;
        if (request.text().empty() && !request.name().empty()) {
            if (auto entry = store().find(request.name())) entries.push_back(std::move(*entry));
            return entries;
        }
        auto parsed =
            store().parse(request.text(), source_name(request.file()), GatewayPoints::Optional);
        if (parsed.ok() && !request.name().empty())
            std::erase_if(*parsed, [&](const auto& each) { return each.name != request.name(); });
        return parsed;
    }

    grpc::Status test(const grpc::ServerContext& context, const v1::ConnectorTestRequest& request,
                      v1::ConnectorTestReply& reply, const Audited& audited) const {
        const auto entries = to_test(request);
        if (!entries.ok()) return connector_refusal(entries.error());
        if (entries->empty()) return not_found("connector", request.name());
        audited.note(*entries);
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        for (const ConnectorEntry& entry : *entries) {
            if (context.IsCancelled()) return cancelled();
            const std::vector<std::string> names =
                request.all_nodes() ? entry.allowed_nodes : store().placement(entry);
            const bool any = request.all_nodes() && names.empty();
            std::vector<cluster::NodeSummary> testers = chosen(*summary, "");
            std::erase_if(testers, [&](const cluster::NodeSummary& node) {
                return node.replaced_by != NodeId() ||
                       (!any && std::ranges::count(names, node.name) == 0);
            });
            nodes_.ask<requests::TestConnector>(testers, entry.text).merge_into(reply);
            if (testers.empty()) {
                add_failed_test(reply, entry.name, "no node may run it: " + why_unplaced(entry));
                continue;
            }
            for (const std::string& name : names) {
                if (std::ranges::count(testers, name, &cluster::NodeSummary::name) == 0)
                    add_failed_test(reply, entry.name, "the cluster has no node " + name);
            }
        }
        return grpc::Status::OK;
    }

    const AdminTarget& target_;
    const NodeAsker nodes_;
    const ConnectorWait waits_{target_};
    BrowseCalls browses_;
    CallQueue tests_{4};  // half of what a node runs
};

}  // namespace

AdminService make_connector_service(const AdminTarget& target) {
    return make_admin_service<v1::Connectors, ConnectorService>(target);
}

}  // namespace quorate::broker
