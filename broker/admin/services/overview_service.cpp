#include "broker/admin/services/overview_service.h"

#include <algorithm>
#include <chrono>
#include <mutex>

#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/diagnostics.grpc.pb.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/connector_views.h"
#include "broker/admin/overview/cluster_overview.h"
#include "broker/admin/overview/merged_history.h"
#include "broker/admin/overview/problems.h"
#include "broker/admin/overview/recent_answers.h"
#include "broker/admin/overview/tenant_problems.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/admin_types/failing_replicas.h"
#include "broker/inspect/requests.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kReportsWithin{750};
// For further questions to the nodes that have just answered.
constexpr std::chrono::milliseconds kDetailsWithin{250};
constexpr std::chrono::seconds kOverviewSharedFor{1};

// Callers that arrive while the nodes are being asked wait for that result.
class OverviewSource {
  public:
    explicit OverviewSource(const AdminTarget& target)
        : target_(target),
          reports_(target.nodes, kReportsWithin),
          details_(target.nodes, kDetailsWithin) {}

    Status read(v1::OverviewReply& out) {
        const std::lock_guard lock(mutex_);
        if (std::chrono::steady_clock::now() >= valid_until_) {
            shared_.Clear();
            if (Status made = gather(shared_); !made.ok()) return made;
            valid_until_ = std::chrono::steady_clock::now() + kOverviewSharedFor;
        }
        out = shared_;
        return {};
    }

  private:
    Status gather(v1::OverviewReply& out) {
        const auto before = target_.membership.local_summary();
        if (!before.ok()) return before.error();

        OverviewInput input;
        input.standalone = target_.membership.standalone();
        input.answers =
            reports_.ask<requests::ReportOverview>(Respondents(chosen(*before, "")).answering, {});
        find_stopped_replicas(input);
        judge_connectors(input, out);
        if (target_.access.acl_left_open())
            describe_problem(ProblemKind::AclRemoved,
                             "The last ACL list was removed, so every topic is open.", "",
                             *out.add_problems());
        const auto tenants = target_.data.tenant_report();
        add_tenant_problem(*tenants, out);
        add_near_quota_problem(*tenants, out);
        // A node may have turned out to be unreachable meanwhile.
        auto after = target_.membership.local_summary();
        if (!after.ok()) return after.error();
        input.summary = std::move(*after);
        make_overview(input, out);
        return {};
    }

    template <typename Request>
    [[nodiscard]] std::map<NodeId, typename Request::Reply> ask_details(
        const std::vector<NodeId>& nodes, RecentAnswers<typename Request::Reply>& recent,
        OverviewInput& input) const {
        auto answers = details_.ask<Request>(nodes, {});
        answers = recent.complete(std::move(answers), std::chrono::steady_clock::now());
        for (const auto& [node, why] : answers.missing)
            input.without_details.insert(node);
        return std::move(answers.parts);
    }

    void find_stopped_replicas(OverviewInput& input) {
        std::vector<NodeId> affected;
        for (const auto& [node, part] : input.answers.parts) {
            const bool stopped = std::ranges::any_of(part.problems(), [](const v1::Problem& each) {
                return is_kind(each, ProblemKind::ReplicaStopped) ||
                       is_kind(each, ProblemKind::FollowersStalled);
            });
            if (stopped) affected.push_back(node);
        }
        for (const auto& [asked, list] :
             ask_details<requests::ListReplicas>(affected, replicas_, input)) {
            for (const auto& [group, node] : failing_replicas(list))
                input.stopped_replicas.emplace(GroupId(group), NodeId(node));
        }
    }

    void judge_connectors(OverviewInput& input, v1::OverviewReply& out) {
        const std::vector<ConnectorEntry> entries = target_.definitions.connectors().all();
        if (entries.empty()) return;
        const auto parts =
            ask_details<requests::ReportConnectors>(input.answers.answering, connectors_, input);
        v1::ConnectorStatusPart status;
        for (const auto& [node, part] : parts)
            status.MergeFrom(part);
        const bool complete = parts.size() == details_.running().size();
        for (const ConnectorEntry& entry : entries) {
            v1::ConnectorShowReply view;
            describe_connector(entry, status, complete, view);
            add_connector_problems(view, out);
        }
    }

    const AdminTarget& target_;
    const NodeAsker reports_;
    const NodeAsker details_;
    std::mutex mutex_;  // guards what follows
    RecentAnswers<v1::ReplicaListReply> replicas_;
    RecentAnswers<v1::ConnectorStatusPart> connectors_;
    v1::OverviewReply shared_;
    std::chrono::steady_clock::time_point valid_until_;
};

class SampleSource {
  public:
    explicit SampleSource(const AdminTarget& target)
        : target_(target), asker_(target.nodes, kReportsWithin), merged_(target.console_history) {}

    Status read(uint64_t after_ms, v1::HistoryReply& out) {
        const std::lock_guard lock(mutex_);
        if (std::chrono::steady_clock::now() >= valid_until_) {
            if (Status fetched = fetch(); !fetched.ok()) return fetched;
            valid_until_ = std::chrono::steady_clock::now() + kOverviewSharedFor;
        }
        merged_.read(after_ms, running_, out);
        *out.mutable_missing() = missing_;
        return {};
    }

  private:
    Status fetch() {
        const auto summary = target_.membership.local_summary();
        if (!summary.ok()) return summary.error();
        merged_.advance(SystemClock().wall());
        Respondents members(chosen(*summary, ""));
        running_ = members.answering;
        std::erase_if(members.answering,
                      [this](NodeId node) { return !merged_.lacks_newest(node); });
        const auto answers = asker_.ask_each<requests::ReportSamples>(members, [this](NodeId node) {
            v1::HistoryRequest question;
            question.set_after_ms(static_cast<uint64_t>(merged_.fetched_until(node).count()));
            return question;
        });
        for (const auto& [node, part] : answers.parts)
            merged_.add(node, part);
        missing_.Clear();
        answers.name_missing(missing_);
        return {};
    }

    const AdminTarget& target_;
    const NodeAsker asker_;
    std::mutex mutex_;  // guards what follows
    MergedHistory merged_;
    std::vector<NodeId> running_;
    MissingNodes missing_;
    std::chrono::steady_clock::time_point valid_until_;
};

class OverviewService final : public v1::Overview::Service {
  public:
    explicit OverviewService(const AdminTarget& target) : overview_(target), history_(target) {}

    grpc::Status ClusterOverview(grpc::ServerContext*, const v1::ClusterStatusRequest*,
                                 v1::OverviewReply* reply) override {
        const Status read = overview_.read(*reply);
        return status_of(read);
    }
    grpc::Status ClusterHistory(grpc::ServerContext*, const v1::HistoryRequest* request,
                                v1::HistoryReply* reply) override {
        const Status read = history_.read(request->after_ms(), *reply);
        return status_of(read);
    }

  private:
    OverviewSource overview_;
    SampleSource history_;
};

}  // namespace

AdminService make_overview_service(const AdminTarget& target) {
    return make_admin_service<v1::Overview, OverviewService>(target);
}

}  // namespace quorate::broker
