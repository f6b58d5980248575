#include "cluster/runtime/cluster_survey.h"

#include <chrono>
#include <future>
#include <memory>
#include <utility>

#include <quorate/v1/nodes.pb.h>

#include <fmt/format.h>

#include "cluster/runtime/node_request.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kSurveyWithin{3};

template <typename Request>
using AwaitedReply = std::future<Result<typename Request::Reply>>;

template <typename Request>
AwaitedReply<Request> ask_survey(Membership& nodes, NodeId node) {
    // style-exempt(shared_ptr): the answer may come when nobody waits any more.
    const auto answered = std::make_shared<std::promise<Result<typename Request::Reply>>>();
    AwaitedReply<Request> answer = answered->get_future();
    send_request<Request>(nodes, node, {},
                          [answered](auto reply) { answered->set_value(std::move(reply)); });
    return answer;
}

template <typename Reply>
Result<Reply> await_survey(std::future<Result<Reply>>& answer,
                           std::chrono::steady_clock::time_point deadline) {
    if (answer.wait_until(deadline) == std::future_status::ready) return answer.get();
    return Error{ErrorCode::Unavailable, "the request timed out"};
}

ReplicaCondition condition_of(const v1::Replica& replica) {
    if (replica.stateless()) return ReplicaCondition::Stateless;
    if (replica.role() != "leader" && replica.role() != "follower") return ReplicaCondition::Out;
    return replica.damaged() ? ReplicaCondition::Damaged : ReplicaCondition::Whole;
}

void add_replicas(const v1::ReplicaListReply& list, NodeId node, ClusterSurvey& survey) {
    for (const v1::Replica& each : list.replicas()) {
        SurveyedGroup& group = survey.groups[GroupId(each.group_id())];
        group.replicas[node] = {condition_of(each), LogIndex(each.committed())};
        group.led = group.led || each.role() == "leader";
        for (const uint32_t stalled : each.stalled())
            group.stalled.emplace(stalled);
    }
}

}  // namespace

void list_replicas(const std::vector<ReplicaLook>& replicas, const std::set<GroupId>& damaged,
                   NodeId self, v1::ReplicaListReply& reply) {
    for (const ReplicaLook& each : replicas) {
        v1::Replica& out = *reply.add_replicas();
        out.set_group_id(each.group.value());
        out.set_node(self.value());
        out.set_role(each.role);
        out.set_stateless(each.stateless);
        out.set_damaged(damaged.contains(each.group));
        out.set_committed(each.committed.value());
        if (!each.sound) continue;
        out.set_term(each.term.value());
        out.set_applied(each.applied.index.value());
        out.set_lag(each.lag);
        for (const NodeId node : each.stalled)
            out.add_stalled(node.value());
        out.set_log_bytes(each.log_bytes);
        out.set_hash(fmt::format("{:016x}", each.applied.digest));
        out.set_checkpoint(each.checkpoint.index.value());
        out.set_checkpoint_hash(fmt::format("{:016x}", each.checkpoint.digest));
    }
}

ClusterSurvey survey_cluster(Membership& nodes, const OwnSurvey& own) {
    std::map<NodeId, std::pair<AwaitedReply<ReplicasRequest>, AwaitedReply<ImpairmentRequest>>>
        asked;
    for (const NodeId node : nodes.running()) {
        if (node == own.node) continue;
        asked[node] = {ask_survey<ReplicasRequest>(nodes, node),
                       ask_survey<ImpairmentRequest>(nodes, node)};
    }

    ClusterSurvey survey;
    v1::ReplicaListReply list;
    list_replicas(own.replicas, own.damaged, own.node, list);
    add_replicas(list, own.node, survey);
    if (!own.impairment.empty()) survey.impaired[own.node] = own.impairment;
    const auto deadline = std::chrono::steady_clock::now() + kSurveyWithin;
    for (auto& [node, answers] : asked) {
        const auto listed = await_survey(answers.first, deadline);
        if (listed.ok()) add_replicas(*listed, node, survey);
        const Result<std::string> why = await_survey(answers.second, deadline);
        if (why.ok() && !why->empty()) survey.impaired[node] = *why;
        if (!why.ok()) survey.impaired[node] = why.error().message;
    }
    return survey;
}

}  // namespace quorate::cluster
