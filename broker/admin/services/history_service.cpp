#include "broker/admin/services/history_service.h"

#include <algorithm>

#include <quorate/v1/histories.grpc.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/call_description.h"
#include "broker/admin/connector_views.h"
#include "broker/admin/histories/audited_reads.h"
#include "broker/admin/histories/history_source.h"
#include "broker/admin/histories/recorded_message.h"
#include "broker/admin/histories/replay_step.h"
#include "broker/admin/queues/queue_views.h"
#include "broker/admin/services/change_wait.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/history/history_position.h"
#include "broker/inspect/requests.h"

namespace quorate::broker {
namespace {

class HistoryService final : public v1::Histories::Service {
  public:
    explicit HistoryService(const AdminTarget& target) : target_(target) {}

    grpc::Status HistoryList(grpc::ServerContext*, const v1::HistoryListRequest*,
                             v1::HistoryListReply* reply) override {
        std::vector<ConnectorEntry> entries = target_.definitions.connectors().all();
        std::erase_if(entries,
                      [](const auto& each) { return !each.history || each.version.removing; });
        if (entries.empty()) return grpc::Status::OK;
        const auto summary = target_.membership.local_summary();
        if (!summary.ok()) return status_of(summary.error());

        v1::ConnectorStatusPart status;
        NodeAsker(target_.nodes)
            .ask<requests::ReportConnectors>(chosen(*summary, ""), {})
            .merge_into(status);
        for (const ConnectorEntry& entry : entries)
            describe_history(entry, status, *reply->add_histories());
        *reply->mutable_missing() = status.missing();
        return grpc::Status::OK;
    }

    grpc::Status HistoryRead(grpc::ServerContext* context, const v1::HistoryReadRequest* request,
                             v1::HistoryReadReply* reply) override {
        AdminCall& call = AdminCall::of(*context);
        grpc::Status status = read(*request, *reply);
        if (call.noted && status.ok())
            call.noted = needs_audit(call.caller().who, *request, *reply);
        return status;
    }

    grpc::Status HistoryReplay(grpc::ServerContext* context,
                               const v1::HistoryReplayRequest* request,
                               v1::HistoryReplayReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        grpc::Status status = replay_step({target_, *context, waits_}, *request, *reply);
        std::string target = "connector " + request->to_connector();
        if (request->has_to_client()) target = "client " + request->to_client();
        if (request->has_to_queue())
            target = "queue " + stored_queue_name(request->to_queue(), request->tenant());
        change.after = fmt::format("{} {} queued for {}", reply->replayed(),
                                   request->dead_letters() ? "dead letters" : "messages", target);
        return status;
    }

    grpc::Status HistoryPurge(grpc::ServerContext* context, const v1::HistoryPurgeRequest* request,
                              v1::HistoryPurgeReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        return purge(*context, *request, *reply, change);
    }

  private:
    [[nodiscard]] bool needs_audit(const std::string& who, const v1::HistoryReadRequest& request,
                                   const v1::HistoryReadReply& reply) {
        v1::HistoryRange range = request.range();
        std::string from = std::exchange(*range.mutable_after(), {});
        std::string end = std::exchange(*range.mutable_through(), {});
        if (request.newest_first()) from.swap(end);
        range.set_since(reply.since());
        range.set_until(reply.until());
        const std::string read =
            fmt::format("{} {} {}", who, request.newest_first(), range_text(request.name(), range));
        return audited_.needs_entry({read, from, reply.next(), end},
                                    std::chrono::steady_clock::now());
    }

    [[nodiscard]] grpc::Status read(const v1::HistoryReadRequest& request,
                                    v1::HistoryReadReply& reply) {
        HistorySource source(target_);
        cluster::HistoryQuery query;
        grpc::Status status = source.open(request.name());
        if (status.ok()) status = source.select(request.range(), query);
        if (!status.ok()) return status;
        if (request.limit() != 0) query.messages = std::min(query.messages, request.limit());
        query.newest_first = request.newest_first();
        std::optional<WaitSlots::Slot> slot;
        query.waits = request.wait() && slot.emplace(waits_).granted();
        cluster::HistoryPage page;
        if (grpc::Status failed = source.read(query, page); !failed.ok()) return failed;
        for (const cluster::HistoryMessage& recorded : page.messages) {
            const auto message = mqtt::decode_message(recorded.flat);
            if (!message) return {grpc::StatusCode::UNAVAILABLE, "a recorded message is corrupt"};
            v1::RecordedMessage& out = *reply.add_messages();
            out.set_position(source.position(page.session, recorded.number));
            out.set_time(format_history_time(recorded.time_ms));
            out.set_expired(recorded.expired);
            describe_recorded(*message, !request.no_payloads(), out);
        }
        reply.set_next(source.position(page.session, page.next));
        reply.set_complete(page.complete);
        reply.set_newest(source.position(page.session, page.newest));
        if (!request.range().since().empty()) reply.set_since(format_history_time(query.since_ms));
        if (!request.range().until().empty()) reply.set_until(format_history_time(query.until_ms));
        return grpc::Status::OK;
    }

    // Names the last message that was recorded before the time by its successor's number.
    [[nodiscard]] static grpc::Status find_cut(const grpc::ServerContext& context,
                                               HistorySource& source, const std::string& time,
                                               v1::HistoryPurgeQuestion& cut) {
        const ChangeWait wait(context);
        v1::HistoryRange range;
        range.set_until(time);
        cluster::HistoryQuery query;
        if (grpc::Status refused = source.select(range, query); !refused.ok()) return refused;
        query.newest_first = !time.empty();
        query.messages = time.empty() ? 0 : 1;
        do {
            cluster::HistoryPage page;
            if (grpc::Status failed = source.read(query, page); !failed.ok()) return failed;
            cut.set_session(page.session.value());
            if (time.empty()) cut.set_before(page.newest + 1);
            if (!page.messages.empty()) cut.set_before(page.messages.front().number + 1);
            // What the history's age hides would come back with a longer one.
            if (cut.before() == 0 && page.complete) cut.set_before(page.next + 1);
            if (cut.before() != 0) return grpc::Status::OK;
            query.session = page.session;
            query.through = page.next;
        } while (!wait.over());
        return {grpc::StatusCode::DEADLINE_EXCEEDED,
                "nothing was purged: the search for the last message before that time timed out"};
    }

    [[nodiscard]] grpc::Status purge(const grpc::ServerContext& context,
                                     const v1::HistoryPurgeRequest& request,
                                     v1::HistoryPurgeReply& reply, AdminChange& change) const {
        HistorySource source(target_);
        if (grpc::Status refused = source.open(request.name()); !refused.ok()) return refused;
        v1::HistoryPurgeQuestion cut;
        if (grpc::Status failed = find_cut(context, source, request.before(), cut); !failed.ok())
            return failed;
        reply.set_name(request.name());
        reply.set_dry_run(request.dry_run());
        if (cut.before() <= 1) return grpc::Status::OK;
        if (context.IsCancelled()) return cancelled();
        cut.set_client_id(source.client_id());
        cut.set_dry_run(request.dry_run());
        // It names its messages by number, so it may be repeated.
        const auto answer = Leaders(target_).ask<requests::PurgeRecorded>(source.shard(), cut);
        if (!answer.ok() && answer.error().code == ErrorCode::Unavailable && !request.dry_run()) {
            return {grpc::StatusCode::DEADLINE_EXCEEDED,
                    "the outcome is unknown, and the purge may still take effect: " +
                        answer.error().message};
        }
        if (!answer.ok()) return status_of(answer.error());
        const v1::RemoveReply& done = *answer;
        reply.set_messages(done.removed());
        change = {fmt::format("{} messages", done.removed() + done.kept()),
                  fmt::format("{} messages", done.kept())};
        return grpc::Status::OK;
    }

    const AdminTarget& target_;
    WaitSlots waits_;
    AuditedReads audited_;
};

}  // namespace

AdminService make_history_service(const AdminTarget& target) {
    return make_admin_service<v1::Histories, HistoryService>(target);
}

}  // namespace quorate::broker
