#include "broker/admin/services/upkeep_service.h"

#include <algorithm>
#include <map>

#include <quorate/v1/upkeep.grpc.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/rebalance/rebalancer.h"
#include "broker/inspect/requests.h"
#include "broker/security/cluster_tokens.h"
#include "broker/tracing/trace_join.h"

namespace quorate::broker {
namespace {

using cluster::NodeSummary;

constexpr std::size_t kTokensMax = 256;

void describe(const IssuedToken& token, v1::Token& out) {
    out.set_name(token.name);
    out.set_role(token.role);
    out.set_until(until_text(token.until));
}

class UpkeepService final : public v1::Upkeep::Service {
  public:
    explicit UpkeepService(const AdminTarget& target) : target_(target), nodes_(target.nodes) {}

    grpc::Status RestartCheck(grpc::ServerContext*, const v1::PickRequest* request,
                              v1::Node* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        const NodeSummary* node = find_node(*summary, request->node());
        if (node == nullptr) return not_found("node", request->node());
        if (const std::string why = target_.membership.why_needed(node->node); !why.empty())
            return {grpc::StatusCode::FAILED_PRECONDITION, why};
        fill(*node, summary->stale, *reply);
        return grpc::Status::OK;
    }

    // Reading them is not noted: who follows a log would fill it.
    grpc::Status LogTail(grpc::ServerContext*, const v1::TailRequest* request,
                         v1::TailReply* reply) override {
        return ask<requests::TailLog>(request->node(), *request, *reply);
    }
    grpc::Status AuditTail(grpc::ServerContext*, const v1::TailRequest* request,
                           v1::TailReply* reply) override {
        return ask<requests::TailAudit>(request->node(), *request, *reply);
    }

    grpc::Status OptionList(grpc::ServerContext*, const v1::PickRequest* request,
                            v1::OptionListReply* reply) override {
        return ask<requests::ListOptions>(request->node(), *request, *reply);
    }
    grpc::Status OptionExplain(grpc::ServerContext*, const v1::PickRequest* request,
                               v1::OptionListReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        grpc::Status status =
            ask<requests::ListOptions>(std::to_string(summary->self.value()), *request, *reply);
        for (v1::Option& each : *reply->mutable_options()) {
            each.clear_value();
            each.clear_held();
        }
        return status;
    }
    grpc::Status OptionSet(grpc::ServerContext* context, const v1::OptionSetRequest* request,
                           v1::OptionSetReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        grpc::Status status = set_options(*request, *reply);
        for (const v1::OptionChange& each : reply->changes()) {
            const std::string which = fmt::format("{}node {} {}=", change.after.empty() ? "" : ", ",
                                                  each.node(), each.option());
            change.before += which + each.before();
            change.after += which + each.after();
        }
        return status;
    }

    grpc::Status ListenerSwitch(grpc::ServerContext*, const v1::SwitchRequest* request,
                                v1::ListenerListReply* reply) override {
        grpc::Status status = ask<requests::SwitchListener>(request->node(), *request, *reply);
        const bool none = status.ok() && reply->listeners().empty() && reply->missing().empty();
        return none ? not_found("listener", request->listener()) : status;
    }
    grpc::Status Snapshot(grpc::ServerContext*, const v1::PickRequest* request,
                          v1::SnapshotReply* reply) override {
        return ask<requests::TakeSnapshot>(request->node(), *request, *reply);
    }
    grpc::Status RebalanceStart(grpc::ServerContext*, const v1::RebalanceRequest* request,
                                v1::RebalanceReply* reply) override {
        if (request->rate() > Rebalancer::kRateMax) {
            return {grpc::StatusCode::INVALID_ARGUMENT,
                    fmt::format("the rate is at most {} clients a second", Rebalancer::kRateMax)};
        }
        *reply = latest_rebalance(false);
        if (reply->state() == "running") return grpc::Status::OK;
        auto started = target_.membership.rebalancer().start(request->rate(), request->dry_run());
        if (!started.ok()) {
            return {grpc::StatusCode::FAILED_PRECONDITION,
                    "cannot rebalance: " + started.error().message};
        }
        *reply = std::move(started).value();
        return grpc::Status::OK;
    }
    grpc::Status RebalanceStatus(grpc::ServerContext*, const v1::ClusterStatusRequest*,
                                 v1::RebalanceReply* reply) override {
        *reply = latest_rebalance(false);
        return grpc::Status::OK;
    }
    grpc::Status RebalanceStop(grpc::ServerContext*, const v1::ClusterStatusRequest*,
                               v1::RebalanceReply* reply) override {
        *reply = latest_rebalance(true);
        return grpc::Status::OK;
    }
    grpc::Status Scrub(grpc::ServerContext*, const v1::ScrubRequest* request,
                       v1::ScrubReply* reply) override {
        return ask<requests::ScrubFiles>(request->node(), *request, *reply);
    }

    grpc::Status MetricList(grpc::ServerContext*, const v1::PickRequest* request,
                            v1::MetricListReply* reply) override {
        return ask<requests::ListMetrics>(request->node(), *request, *reply);
    }
    grpc::Status ThreadList(grpc::ServerContext*, const v1::PickRequest* request,
                            v1::ThreadListReply* reply) override {
        return ask<requests::ListThreads>(request->node(), *request, *reply);
    }

    grpc::Status TraceStart(grpc::ServerContext*, const v1::RecordRequest* request,
                            v1::TraceTailReply* reply) override {
        return ask<requests::StartTrace>("", *request, *reply);
    }
    grpc::Status TraceStop(grpc::ServerContext*, const v1::RecordRequest* request,
                           v1::TraceTailReply* reply) override {
        grpc::Status status = ask<requests::StopTrace>("", *request, *reply);
        join_recording(*reply);
        return status;
    }

    grpc::Status TokenIssue(grpc::ServerContext*, const v1::TokenRequest* request,
                            v1::Token* reply) override {
        return issue(*request, *reply);
    }
    grpc::Status TokenRevoke(grpc::ServerContext* context, const v1::TokenRequest* request,
                             v1::Token* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        const auto found = token_named(*target_.definitions.users(), request->name());
        if (!found) return not_found("issued token", request->name());
        describe(*found, *reply);
        change = {found->role, "none"};
        return request->dry_run() ? grpc::Status::OK : keep({found->name, "", ""});
    }
    grpc::Status TokenList(grpc::ServerContext*, const v1::ClusterStatusRequest*,
                           v1::TokenListReply* reply) override {
        for (const IssuedToken& each : tokens_among(*target_.definitions.users()))
            describe(each, *reply->add_tokens());
        return grpc::Status::OK;
    }
    grpc::Status RoleShow(grpc::ServerContext* context, const v1::ClusterStatusRequest*,
                          v1::RoleReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        const AdminLogin& caller = AdminCall::of(*context).caller();
        reply->set_role(std::string(to_string(caller.role)));
        reply->set_who(caller.who);
        reply->set_answered_by(summary->self.value());
        return grpc::Status::OK;
    }

  private:
    enum class Needs : uint8_t { Any, AllThatRun };

    // A run that is under way, or else the last that began. A node that cannot be asked has none
    // under way, since a run needs every node.
    v1::RebalanceReply latest_rebalance(bool stop) const {
        const auto rank = [](const v1::RebalanceReply& run) {
            return std::pair(run.state() == "running", run.started_ms());
        };
        v1::RebalanceReply latest;
        latest.set_state("idle");
        auto answers = nodes_.ask_all<requests::ReportRebalance>(stop);
        for (auto& [node, each] : answers.parts) {
            if (rank(each) > rank(latest)) latest = std::move(each);
        }
        return latest;
    }

    template <typename Request>
    grpc::Status ask(const std::string& node, const typename Request::Question& question,
                     typename Request::Reply& reply, Needs needs = Needs::Any) const {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        const std::vector<NodeSummary> nodes = chosen(*summary, node);
        if (nodes.empty()) return not_found("node", node);
        const auto got = nodes_.ask<Request>(nodes, question);
        got.merge_into(reply);
        if (!got.parts.empty() && (needs == Needs::Any || got.failure.ok()))
            return grpc::Status::OK;
        if (got.failure.ok()) return {grpc::StatusCode::UNAVAILABLE, "the node is not running"};
        return status_of(got.failure.error());
    }

    // A dry run first: what one node refuses, none shall have.
    grpc::Status set_options(const v1::OptionSetRequest& request, v1::OptionSetReply& reply) const {
        v1::OptionSetRequest trial = request;
        trial.set_dry_run(true);
        grpc::Status status =
            ask<requests::SetOptions>(request.node(), trial, reply, Needs::AllThatRun);
        if (!status.ok() || request.dry_run()) return status;
        reply.Clear();
        return ask<requests::SetOptions>(request.node(), request, reply);
    }

    grpc::Status issue(const v1::TokenRequest& request, v1::Token& reply) const {
        IssuedToken record{request.name(), request.role(), ""};
        if (request.seconds() != 0)
            record.until = SystemClock().wall() + std::chrono::seconds(request.seconds());
        const auto token = make_token(record);
        if (!token.ok()) return status_of(token.error());
        const auto records = target_.definitions.users();
        if (token_named(*records, record.name)) {
            return {grpc::StatusCode::ALREADY_EXISTS,
                    "token \"" + record.name + "\" already exists; revoke it first"};
        }
        if (token_count(*records) >= kTokensMax) {
            return {grpc::StatusCode::FAILED_PRECONDITION,
                    fmt::format("the limit of {} issued tokens is reached; revoke one first",
                                kTokensMax)};
        }
        describe(record, reply);
        if (request.dry_run()) return grpc::Status::OK;
        reply.set_token(*token);
        return keep(record);
    }
    grpc::Status keep(const IssuedToken& token) const {
        const auto code = target_.definitions.change_record(token_order(token));
        if (!code.ok()) return status_of(code.error());
        if (*code == cluster::MetaCode::Applied) return grpc::Status::OK;
        return {grpc::StatusCode::FAILED_PRECONDITION,
                fmt::format("cannot change the token: {}", to_string(*code))};
    }

    const AdminTarget& target_;
    const NodeAsker nodes_;
};

}  // namespace

AdminService make_upkeep_service(const AdminTarget& target) {
    return make_admin_service<v1::Upkeep, UpkeepService>(target);
}

}  // namespace quorate::broker
