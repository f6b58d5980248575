// Long, because it has a function for each method of the service.
#include "broker/admin/services/node_service.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <thread>

#include <quorate/v1/nodes.grpc.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/services/hash_samples.h"
#include "broker/admin/services/leader_moves.h"
#include "broker/inspect/requests.h"
#include "broker/security/cluster_bans.h"

namespace quorate::broker {
namespace {

using cluster::ClusterSummary;
using cluster::GroupSummary;
using cluster::MetaCode;
using cluster::NodeSummary;
using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

constexpr milliseconds kPoll{50};
constexpr std::chrono::seconds kHashWithin{2};
constexpr std::chrono::seconds kTransferWithin{30};
// While a hand-over is under way its group takes no proposals.
constexpr std::chrono::seconds kTransferAgain{5};
// They share the room of the cluster's users, and are listed in one answer.
constexpr std::size_t kBansMax = 2000;
constexpr std::size_t kBannedBytesMax = 1000;

const GroupSummary* find_group(const ClusterSummary& summary, const std::string& name) {
    const auto found = std::ranges::find(summary.groups, name, &GroupSummary::name);
    return found == summary.groups.end() ? nullptr : &*found;
}

void describe(const NodeSummary& node, v1::NodeDetail& out) {
    out.set_name(node.name);
    out.set_node(node.node.value());
    out.set_address(node.address);
    out.set_state(to_string(node.state));
    out.set_note(node.note);
    out.set_running(node.running != Incarnation());
    out.set_replicas(node.replicas);
    out.set_leads(node.leads);
    out.set_unreachable(node.unreachable);
    out.set_zone(node.zone);
}

void add_problems(const v1::NodeShowReply& nodes, v1::HealthReply& out) {
    const auto add = [&out](uint32_t node, const std::string& what) {
        out.add_problems(fmt::format("node {}: {}", node, what));
    };
    for (const v1::MissingNode& each : nodes.missing())
        add(each.node(), each.why());
    for (const v1::NodeDetail& each : nodes.nodes()) {
        if (!each.ready()) add(each.node(), "not ready: " + each.not_ready());
        if (each.disk_full()) add(each.node(), "the disk is nearly full");
        for (const std::string& fault : each.faults())
            add(each.node(), fault);
        if (each.replicas_stopped() > 0)
            add(each.node(), fmt::format("stopped replicas: {}", each.replicas_stopped()));
    }
}

void add_problems(const ClusterSummary& summary, v1::HealthReply& out) {
    const auto add = [&](const char* what, const auto& affected) {
        const auto count = std::ranges::count_if(summary.groups, affected);
        if (count == 0) return;
        out.add_problems(fmt::format("Raft groups {}: {}, including {}", what, count,
                                     std::ranges::find_if(summary.groups, affected)->name));
    };
    add("without a known leader", [](const GroupSummary& each) { return each.leader == NodeId(); });
    add("without a quorum", [](const GroupSummary& each) { return !each.has_quorum(); });
    if (!std::ranges::all_of(summary.groups, &GroupSummary::has_quorum)) {
        out.mutable_problems()->rbegin()->append(
            "; if a majority of the disks is lost, see docs/disaster-recovery.md");
    }
    add("with too few replicas", [](const GroupSummary& each) { return each.under_replicated(); });
    if (const auto names = cluster::unreachable_nodes(summary); !names.empty())
        out.add_problems(fmt::format("unreachable: {}", fmt::join(names, ", ")));
    if (summary.stale) {
        out.add_problems(fmt::format(
            "this view is stale: node {} has no contact with the leader of the meta group",
            summary.self.value()));
    }
}

Banned banned_by(const v1::BanRequest& request, bool user) {
    return {user, user ? request.user() : request.client_id()};
}

v1::Ban ban_of(const Banned& banned, milliseconds until) {
    v1::Ban out;
    *(banned.user ? out.mutable_user() : out.mutable_client_id()) = banned.name;
    out.set_until(until_text(until));
    return out;
}

std::string told(const v1::Ban& ban) {
    return ban.until().empty() ? "banned" : "banned until " + ban.until();
}

class NodeService final : public v1::Nodes::Service {
  public:
    explicit NodeService(const AdminTarget& target) : target_(target), nodes_(target.nodes) {}

    grpc::Status ClusterHealth(grpc::ServerContext*, const v1::ClusterStatusRequest*,
                               v1::HealthReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        v1::NodeShowReply nodes;
        gather<requests::ShowNode>(chosen(*summary, ""), nodes);
        add_problems(nodes, *reply);
        // Asking the nodes may have taken seconds.
        const auto after = target_.membership.summary();
        add_problems(after.ok() ? *after : *summary, *reply);
        reply->set_healthy(reply->problems().empty());
        return grpc::Status::OK;
    }
    grpc::Status ClusterTopology(grpc::ServerContext*, const v1::ClusterStatusRequest*,
                                 v1::TopologyReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        for (const NodeSummary& each : chosen(*summary, ""))
            fill(each, summary->stale, *reply->add_nodes());
        for (const GroupSummary& each : summary->groups)
            fill(each, summary->stale, *reply->add_groups());
        return grpc::Status::OK;
    }
    grpc::Status NodeShow(grpc::ServerContext*, const v1::NodeRequest* request,
                          v1::NodeShowReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        const std::vector<NodeSummary> nodes = chosen(*summary, request->node());
        if (nodes.empty()) return not_found("node", request->node());
        gather<requests::ShowNode>(nodes, *reply);
        std::map<uint32_t, v1::NodeDetail> own;
        for (const v1::NodeDetail& each : reply->nodes())
            own[each.node()] = each;
        reply->clear_nodes();
        for (const NodeSummary& node : nodes) {
            v1::NodeDetail& detail = own[node.node.value()];
            describe(node, detail);
            *reply->add_nodes() = detail;
        }
        return grpc::Status::OK;
    }
    grpc::Status ListenerList(grpc::ServerContext*, const v1::NodeRequest* request,
                              v1::ListenerListReply* reply) override {
        return ask<requests::ListListeners>(*request, *reply);
    }
    grpc::Status CertificateList(grpc::ServerContext*, const v1::NodeRequest* request,
                                 v1::CertificateListReply* reply) override {
        return ask<requests::ListCertificates>(*request, *reply);
    }
    grpc::Status CertificateReload(grpc::ServerContext* context, const v1::NodeRequest* request,
                                   v1::ReloadReply* reply) override {
        return reload<requests::ReloadCertificates>(*context, *request, *reply);
    }
    grpc::Status ConfigReload(grpc::ServerContext* context, const v1::NodeRequest* request,
                              v1::ReloadReply* reply) override {
        return reload<requests::ReloadConfig>(*context, *request, *reply);
    }

    grpc::Status ReplicaList(grpc::ServerContext*, const v1::GroupRequest* request,
                             v1::ReplicaListReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        return replicas(*summary, request->group(), *reply);
    }
    grpc::Status StateHash(grpc::ServerContext*, const v1::GroupRequest* request,
                           v1::StateHashReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        std::map<std::string, HashSamples> samples;
        const auto deadline = Clock::now() + kHashWithin;
        for (;; std::this_thread::sleep_for(kPoll)) {
            v1::ReplicaListReply now;
            if (auto status = replicas(*summary, request->group(), now); !status.ok())
                return status;
            for (const v1::Replica& each : now.replicas()) {
                HashSamples& of = samples[each.group()];
                of.add(NodeId(each.node()), LogIndex(each.applied()), each.hash());
                of.add(NodeId(each.node()), LogIndex(each.checkpoint()), each.checkpoint_hash());
            }
            *reply->mutable_missing() = now.missing();
            const bool open = std::ranges::any_of(samples, [](const auto& each) {
                return each.second.verdict().agreement == HashSamples::Agreement::Unknown;
            });
            if (!open || Clock::now() >= deadline) break;
        }
        for (const GroupSummary& group : summary->groups) {
            if (!request->group().empty() && group.name != request->group()) continue;
            const HashSamples::Verdict verdict = samples[group.name].verdict();
            v1::GroupHash& out = *reply->add_groups();
            out.set_group(group.name);
            out.set_result(to_string(verdict.agreement));
            out.set_index(verdict.index.value());
            for (const auto& [node, hash] : verdict.hashes) {
                out.add_nodes(node.value());
                out.add_hashes(hash);
            }
        }
        return grpc::Status::OK;
    }
    grpc::Status LeaderTransfer(grpc::ServerContext* context, const v1::TransferRequest* request,
                                v1::TransferReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        grpc::Status status = transfer(*context, *request, *reply);
        change = {fmt::format("node {}", reply->from()), fmt::format("node {}", reply->to())};
        return status;
    }

    grpc::Status ClientBan(grpc::ServerContext* context, const v1::BanRequest* request,
                           v1::Ban* reply) override {
        return ban(*context, banned_by(*request, false), *request, *reply);
    }
    grpc::Status ClientUnban(grpc::ServerContext* context, const v1::BanRequest* request,
                             v1::Ban* reply) override {
        return unban(*context, banned_by(*request, false), *request, *reply);
    }
    grpc::Status UserBan(grpc::ServerContext* context, const v1::BanRequest* request,
                         v1::Ban* reply) override {
        return ban(*context, banned_by(*request, true), *request, *reply);
    }
    grpc::Status UserUnban(grpc::ServerContext* context, const v1::BanRequest* request,
                           v1::Ban* reply) override {
        return unban(*context, banned_by(*request, true), *request, *reply);
    }
    grpc::Status BanList(grpc::ServerContext* context, const v1::ClusterStatusRequest*,
                         v1::BanListReply* reply) override {
        return BanPage(context, &v1::BanPageRequest::default_instance(), reply);
    }
    grpc::Status BanPage(grpc::ServerContext*, const v1::BanPageRequest* request,
                         v1::BanListReply* reply) override {
        const std::size_t limit = request->limit() != 0 ? request->limit() : SIZE_MAX;
        for (const auto& [banned, until] : bans_among(
                 *target_.definitions.users(), request->start(), limit, SystemClock().wall()))
            *(banned.user ? reply->add_user_bans() : reply->add_bans()) = ban_of(banned, until);
        return grpc::Status::OK;
    }

  private:
    template <typename Request>
    void gather(const std::vector<NodeSummary>& nodes, typename Request::Reply& reply) const {
        nodes_.ask<Request>(nodes, {}).merge_into(reply);
    }
    template <typename Request>
    grpc::Status ask(const v1::NodeRequest& request, typename Request::Reply& reply) const {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        const std::vector<NodeSummary> nodes = chosen(*summary, request.node());
        if (nodes.empty()) return not_found("node", request.node());
        gather<Request>(nodes, reply);
        return grpc::Status::OK;
    }

    template <typename Request>
    grpc::Status reload(const grpc::ServerContext& context, const v1::NodeRequest& request,
                        v1::ReloadReply& reply) const {
        AdminChange& change = AdminCall::of(context).change;
        grpc::Status status = ask<Request>(request, reply);
        const auto complete =
            std::count_if(reply.nodes().begin(), reply.nodes().end(),
                          [](const v1::Reloaded& each) { return each.complete(); });
        change.after = fmt::format("complete on {} of {} nodes", complete,
                                   reply.nodes_size() + reply.missing_size());
        return status;
    }

    grpc::Status replicas(const ClusterSummary& summary, const std::string& name,
                          v1::ReplicaListReply& reply) const {
        if (!name.empty() && find_group(summary, name) == nullptr)
            return not_found("Raft group", name);
        v1::ReplicaListReply all;
        gather<requests::ListReplicas>(chosen(summary, ""), all);
        *reply.mutable_missing() = all.missing();
        for (const GroupSummary& group : summary.groups) {
            if (!name.empty() && group.name != name) continue;
            for (v1::Replica& each : *all.mutable_replicas()) {
                if (each.group_id() != group.group.value()) continue;
                each.set_group(group.name);
                *reply.add_replicas() = each;
            }
        }
        return grpc::Status::OK;
    }

    // Begins again now and then: the planner may have come between the halves of an exchange.
    grpc::Status transfer(const grpc::ServerContext& context, const v1::TransferRequest& request,
                          v1::TransferReply& reply) const {
        reply.set_group(request.group());
        reply.set_dry_run(request.dry_run());
        auto again = Clock::now();
        const auto deadline = again + kTransferWithin;
        for (; Clock::now() < deadline && !context.IsCancelled();
             std::this_thread::sleep_for(kPoll)) {
            const auto summary = target_.membership.summary();
            if (!summary.ok()) return status_of(summary.error());
            const GroupSummary* group = find_group(*summary, request.group());
            if (group == nullptr) return not_found("Raft group", request.group());
            const NodeSummary* to = find_node(*summary, request.node());
            if (to == nullptr) return not_found("node", request.node());
            if (reply.to() == 0) reply.set_from(group->leader.value());
            reply.set_to(to->node.value());
            const auto moves = leader_moves(*summary, *group, *to);
            if (!moves.ok()) return {grpc::StatusCode::FAILED_PRECONDITION, moves.error().message};
            if (moves->places.empty() && group->leader == to->node) return grpc::Status::OK;
            if (Clock::now() < again) continue;
            again = Clock::now() + kTransferAgain;
            if (!moves->in_exchange.empty()) reply.set_in_exchange(moves->in_exchange);
            if (request.dry_run()) return grpc::Status::OK;
            if (Status begun = begin(*group, to->node, *moves); !begun.ok())
                return status_of(begun.error());
        }
        return {grpc::StatusCode::DEADLINE_EXCEEDED,
                fmt::format("leader transfer timed out: node {} does not lead {} yet; its replica "
                            "may be lagging or busy",
                            request.node(), request.group())};
    }
    Status begin(const GroupSummary& group, NodeId to, const LeaderMoves& moves) const {
        for (const cluster::PlaceGroup& place : moves.places) {
            const auto code = target_.membership.place(place);
            if (!code.ok()) return code.error();
            if (*code != MetaCode::Applied) break;
        }
        // The leader of a shard follows what is preferred by itself.
        if (cluster::shard_of_group(group.group) || group.leader == NodeId()) return {};
        v1::HandOverQuestion asked;
        asked.set_group(group.group.value());
        asked.set_node(to.value());
        nodes_.ask_one<requests::HandOverGroup>(group.leader, asked)
            .ignore_because("who leads will tell");
        return {};
    }

    grpc::Status unban(const grpc::ServerContext& context, const Banned& id,
                       const v1::BanRequest& request, v1::Ban& reply) const {
        AdminChange& change = AdminCall::of(context).change;
        const std::optional<milliseconds> until = stored_ban(*target_.definitions.users(), id);
        if (!until) return not_found(id.user ? "ban for user" : "ban for client ID", id.name);
        reply = ban_of(id, *until);
        change = {told(reply), "none"};
        return request.dry_run() ? grpc::Status::OK : change_ban(id, std::nullopt);
    }

    grpc::Status ban(const grpc::ServerContext& context, const Banned& id,
                     const v1::BanRequest& request, v1::Ban& reply) const {
        AdminChange& change = AdminCall::of(context).change;
        return add_ban(id, request, reply, change);
    }

    grpc::Status add_ban(const Banned& id, const v1::BanRequest& request, v1::Ban& reply,
                         AdminChange& change) const {
        if (id.name.empty() || id.name.size() > kBannedBytesMax ||
            id.name.find('\n') != std::string::npos) {
            return {grpc::StatusCode::INVALID_ARGUMENT,
                    fmt::format("the {} must have 1 to {} bytes and no line break",
                                id.user ? "user name" : "client ID", kBannedBytesMax)};
        }
        const milliseconds now = SystemClock().wall();
        const std::chrono::seconds lasts(request.seconds());
        const milliseconds until = request.seconds() == 0 ? milliseconds::max() : now + lasts;
        const auto records = target_.definitions.users();
        const std::optional<milliseconds> before = stored_ban(*records, id);
        reply = ban_of(id, until);
        change = {before ? told(ban_of(id, *before)) : "none", told(reply)};
        if (!before && ban_count(*records) >= kBansMax) {
            const ClusterBans bans = bans_among(*records);
            const auto first = std::ranges::min_element(bans, {}, &ClusterBans::value_type::second);
            if (first->second > now) {
                return {grpc::StatusCode::FAILED_PRECONDITION,
                        fmt::format("the limit of {} bans is reached; use auth.ban_file for more",
                                    kBansMax)};
            }
            // One that is over makes room.
            if (request.dry_run()) return grpc::Status::OK;
            if (auto status = change_ban(first->first, std::nullopt); !status.ok()) return status;
        }
        return request.dry_run() ? grpc::Status::OK : change_ban(id, until);
    }
    grpc::Status change_ban(const Banned& id, std::optional<milliseconds> until) const {
        const auto code = target_.definitions.change_record(ban_order(id, until));
        if (!code.ok()) return status_of(code.error());
        if (*code == MetaCode::Applied || *code == MetaCode::NotFound) return grpc::Status::OK;
        return {grpc::StatusCode::FAILED_PRECONDITION,
                fmt::format("cannot change the ban: {}", to_string(*code))};
    }

    const AdminTarget& target_;
    const NodeAsker nodes_;
};

}  // namespace

AdminService make_node_service(const AdminTarget& target) {
    return make_admin_service<v1::Nodes, NodeService>(target);
}

}  // namespace quorate::broker
