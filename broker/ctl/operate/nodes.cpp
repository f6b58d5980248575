#include "broker/ctl/operate/nodes.h"

#include <algorithm>
#include <cstdio>
#include <type_traits>
#include <utility>

#include <grpcpp/channel.h>
#include <quorate/v1/nodes.grpc.pb.h>

#include <fmt/format.h>

#include "broker/ctl/output.h"
#include "proto/base/assert.h"

namespace quorate::ctl {
namespace {

using Stub = v1::Nodes::Stub;
template <typename Asked, typename Reply>
using Method = grpc::Status (Stub::*)(grpc::ClientContext*, const Asked&, Reply*);

void fill(const Request& /*request*/, v1::ClusterStatusRequest& /*out*/) {}
void fill(const Request& request, v1::NodeRequest& out) {
    out.set_node(request.node);
}
void fill(const Request& request, v1::GroupRequest& out) {
    out.set_group(request.name);
}
void fill(const Request& request, v1::TransferRequest& out) {
    out.set_group(request.name);
    out.set_node(request.node);
    out.set_dry_run(request.dry_run);
}
void fill(const Request& request, v1::BanRequest& out) {
    out.set_client_id(request.name);
    out.set_seconds(request.seconds);
    out.set_dry_run(request.dry_run);
}

template <typename Asked, typename Reply>
std::optional<Refusal> ask(AdminClient& client, const Request& request, Method<Asked, Reply> method,
                           Reply& reply) {
    Asked asked;
    fill(request, asked);
    return client.ask(request.timeout, [&](const auto& channel, auto& context) {
        return (Stub(channel).*method)(&context, asked, &reply);
    });
}

// An answer for people, and what it means for scripts.
struct View {
    Rows rows;
    ExitCode code = ExitCode::Ok;
};

View line(const std::string& text, const std::string& name) {
    return {{{}, {{text}}, {name}}};
}

View view_of(const Request& /*request*/, const v1::HealthReply& reply) {
    const std::string word = reply.healthy() ? "healthy" : "unhealthy";
    View out = line(word, word);
    for (const std::string& problem : reply.problems())
        out.rows.rows.push_back({problem});
    if (!reply.healthy()) out.code = ExitCode::Failure;
    return out;
}

const char* part_in(const v1::Group& group, uint32_t node) {
    const auto among = [node](const auto& nodes) {
        return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
    };
    if (group.leader() == node) return "leader";
    if (among(group.voters())) return "voter";
    if (among(group.learners())) return "learner";
    return among(group.wanted()) ? "wanted" : "-";
}

View view_of(const Request& /*request*/, const v1::TopologyReply& reply) {
    Rows out{{"GROUP"}, {}, {}};
    for (const v1::Node& node : reply.nodes()) {
        const std::string state = node.running()       ? node.state()
                                  : node.unreachable() ? "unreachable"
                                                       : "down";
        out.titles.push_back(node.name() + (state == "active" ? "" : " (" + state + ")"));
    }
    for (const v1::Group& group : reply.groups()) {
        out.names.push_back(group.name());
        out.rows.push_back({group.name()});
        for (const v1::Node& node : reply.nodes())
            out.rows.back().emplace_back(part_in(group, node.id()));
    }
    return {std::move(out)};
}

View view_of(const Request& request, const v1::NodeShowReply& reply) {
    if (request.verb == Verb::NodeShow && reply.nodes_size() == 1)
        return {fields_of(reply.nodes(0))};
    return {columns_of(reply, {"name", "node", "version", "revision"})};
}

View view_of(const Request& /*request*/, const v1::ListenerListReply& reply) {
    return {columns_of(reply, {"url", "node", "connections", "max_connections", "accepted",
                               "refused", "enabled"})};
}

View view_of(const Request& /*request*/, const v1::CertificateListReply& reply) {
    return {columns_of(reply, {"use", "node", "subject", "issuer", "not_after", "days_left"})};
}

View view_of(const Request& /*request*/, const v1::ReloadReply& reply) {
    bool all = true;
    bool some = false;
    for (const v1::Reloaded& node : reply.nodes()) {
        all = all && node.complete();
        some = some || node.complete() || node.changed_size() > 0;
    }
    View out{columns_of(reply, {"node", "complete", "changed", "problems"})};
    if (!all) out.code = some ? ExitCode::Partial : ExitCode::Failure;
    if (reply.nodes().empty()) out.code = ExitCode::Unavailable;
    return out;
}

View view_of(const Request& /*request*/, const v1::ReplicaListReply& reply) {
    return {columns_of(reply, {"group", "node", "role", "term", "committed", "applied", "lag",
                               "log_bytes", "failure"})};
}

View view_of(const Request& /*request*/, const v1::StateHashReply& reply) {
    View out{columns_of(reply, {"group", "result", "index", "nodes", "hashes"})};
    for (const v1::GroupHash& group : reply.groups()) {
        if (group.result() == "same" || out.code == ExitCode::Failure) continue;
        out.code = group.result() == "different" ? ExitCode::Failure : ExitCode::Partial;
    }
    return out;
}

View view_of(const Request& request, const v1::TransferReply& reply) {
    std::string text = fmt::format("node {} {} {}", reply.to(),
                                   request.dry_run ? "would lead" : "leads", reply.group());
    if (!reply.in_exchange().empty()) text += ", in exchange for " + reply.in_exchange();
    return line(text, reply.group());
}

View view_of(const Request& request, const v1::Ban& reply) {
    const std::string until = reply.until().empty() ? "" : " until " + reply.until();
    return line(
        fmt::format("{} {} banned{}", reply.client_id(), request.dry_run ? "would be" : "is",
                    request.verb == Verb::ClientUnban ? " no more" : until),
        reply.client_id());
}

View view_of(const Request& /*request*/, const v1::BanListReply& reply) {
    return {columns_of(reply, {"client_id", "until"})};
}

template <typename Asked, typename Reply>
Answer<ExitCode> show(AdminClient& client, const Request& request, Method<Asked, Reply> method) {
    Reply reply;
    if (const auto refusal = ask(client, request, method, reply)) return *refusal;
    View view = view_of(request, reply);
    fmt::print("{}", shown(reply, std::move(view.rows), request.output, request.headers));
    if constexpr (std::is_same_v<Reply, v1::TopologyReply>) {
        if (!request.output.whole() && reply.nodes_size() > 0 && reply.nodes(0).stale())
            fmt::print(stderr, "quoratectl: stale: {}\n", kStaleReason);
    }
    if constexpr (requires { reply.missing(); }) {
        for (const v1::MissingNode& each : reply.missing()) {
            fmt::print(stderr, "quoratectl: without node {}: {}\n", each.node(), each.why());
            if (view.code == ExitCode::Ok) view.code = ExitCode::Partial;
        }
    }
    return view.code;
}

CheckResult worst_of(const v1::ReplicaListReply& reply, Bounds bounds) {
    CheckResult out{CheckStatus::Critical, "no group is led", std::nullopt};
    for (const v1::Replica& each : reply.replicas()) {
        const auto lag = static_cast<double>(each.lag());
        if (each.role() != "leader" || (out.value && lag <= *out.value)) continue;
        out = {judged(lag, bounds),
               each.lag() == 0
                   ? "no replica is behind"
                   : fmt::format("a replica of {} lacks {} entries", each.group(), each.lag()),
               lag};
    }
    return out;
}

CheckResult worst_of(const v1::NodeShowReply& reply, Bounds bounds) {
    CheckResult out{CheckStatus::Unknown, "no disk tells its size", std::nullopt};
    for (const v1::NodeDetail& each : reply.nodes()) {
        if (each.disk_bytes() == 0) continue;
        const double percent = 100 * static_cast<double>(each.disk_used_bytes()) /
                               static_cast<double>(each.disk_bytes());
        if (out.value && percent <= *out.value) continue;
        out = {judged(percent, bounds),
               fmt::format("the disk of {} is {:.1f} % full", each.name(), percent), percent};
    }
    return out;
}

CheckResult worst_of(const v1::CertificateListReply& reply, Bounds bounds) {
    CheckResult out{CheckStatus::Ok, "no node shows a certificate", std::nullopt};
    for (const v1::Certificate& each : reply.certificates()) {
        const double days = each.days_left();
        if (out.value && days >= *out.value) continue;
        out = {judged(-days, {-bounds.warn, -bounds.critical}),
               fmt::format("the certificate of node {} for {} holds until {}", each.node(),
                           each.use(), each.not_after()),
               days};
    }
    return out;
}

template <typename Asked, typename Reply>
CheckResult check(AdminClient& client, const Request& request, Method<Asked, Reply> method) {
    Reply reply;
    if (const auto refusal = ask(client, request, method, reply)) {
        return {CheckStatus::Unknown, refusal->text, std::nullopt};
    }
    CheckResult out = worst_of(reply, bounds_of(request));
    if constexpr (std::is_same_v<Reply, v1::NodeShowReply>) {
        // The marks of a node may lie below the default bounds.
        for (const v1::NodeDetail& each : reply.nodes()) {
            if (!each.disk_full()) continue;
            out.text += fmt::format("; {} refuses writes for lack of disk space", each.name());
            if (!request.critical) out.status = CheckStatus::Critical;
        }
    }
    for (const v1::MissingNode& each : reply.missing()) {
        out.text += fmt::format("; node {} does not answer: {}", each.node(), each.why());
        if (out.status == CheckStatus::Ok) out.status = CheckStatus::Unknown;
    }
    return out;
}

}  // namespace

Answer<ExitCode> answer_nodes(AdminClient& client, const Request& request) {
    switch (request.verb) {
        case Verb::ClusterHealth:
            return show(client, request, &Stub::ClusterHealth);
        case Verb::ClusterTopology:
            return show(client, request, &Stub::ClusterTopology);
        case Verb::ClusterVersion:
        case Verb::NodeShow:
            return show(client, request, &Stub::NodeShow);
        case Verb::RaftStatus:
            return show(client, request, &Stub::ReplicaList);
        case Verb::RaftTransfer:
            return show(client, request, &Stub::LeaderTransfer);
        case Verb::RaftHash:
            return show(client, request, &Stub::StateHash);
        case Verb::ClientBan:
            return show(client, request, &Stub::ClientBan);
        case Verb::ClientUnban:
            return show(client, request, &Stub::ClientUnban);
        case Verb::ClientBans:
            return show(client, request, &Stub::BanList);
        case Verb::ListenerList:
            return show(client, request, &Stub::ListenerList);
        case Verb::TlsShow:
            return show(client, request, &Stub::CertificateList);
        case Verb::TlsReload:
            return show(client, request, &Stub::CertificateReload);
        case Verb::ConfigReload:
            return show(client, request, &Stub::ConfigReload);
        default:
            QUORATE_FATAL("not a verb of the service of nodes");
    }
}

std::string replicas_json(AdminClient& client, std::chrono::milliseconds limit) {
    Request all;
    all.timeout = limit;
    v1::ReplicaListReply reply;
    const auto refusal = ask(client, all, &Stub::ReplicaList, reply);
    return refusal ? refusal->text + "\n" : shown(reply, {}, OutputForm::Json, false);
}

CheckResult check_nodes(AdminClient& client, const Request& request) {
    if (request.verb == Verb::CheckLag) return check(client, request, &Stub::ReplicaList);
    if (request.verb == Verb::CheckDisk) return check(client, request, &Stub::NodeShow);
    return check(client, request, &Stub::CertificateList);
}

}  // namespace quorate::ctl
