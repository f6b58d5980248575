#include "broker/inspect/own_facts.h"

#include <algorithm>
#include <cmath>
#include <map>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "broker/inspect/inspected.h"
#include "broker/metrics/memory_watch.h"
#include "cluster/runtime/cluster_survey.h"
#include "cluster/runtime/damage_watch.h"
#include "cluster/runtime/node_look.h"
#include "cluster/steward/disk_judge.h"
#include "proto/base/url_text.h"
#include "storage/disk_watch.h"

namespace quorate::broker {
namespace {

void add_faults(const cluster::Cluster& cluster, const std::vector<cluster::ReplicaLook>& replicas,
                v1::NodeDetail& out) {
    if (const cluster::DiskVerdict disk = cluster.disk_verdict();
        disk.speed != cluster::DiskSpeed::Normal)
        out.add_faults(
            fmt::format("the disk is slow beside those of the other nodes: a sync takes {} ms",
                        disk.own / std::chrono::milliseconds(1)));
    for (const std::string& file : cluster.damage().scrubber().state().damaged)
        out.add_faults("a file is damaged: " + readable(file));
    if (const std::string why = cluster.damage().grants().waits_for(); !why.empty())
        out.add_faults("its repair waits: " + readable(why));
    std::map<NodeId, uint32_t> stalled;
    for (const cluster::ReplicaLook& each : replicas) {
        for (const NodeId node : each.stalled)
            stalled[node] += each.long_stalled ? 1 : 0;
    }
    for (const NodeId node : cluster.running()) {
        if (stalled[node] > 0)
            out.add_faults(fmt::format("Raft groups in which node {} does not keep up: {}",
                                       node.value(), stalled[node]));
    }
}

Result<v1::ReloadReply> reload(const OwnFacts& facts, ReloadScope scope, uint32_t self) {
    const auto outcome = facts.reload(scope);
    if (!outcome.ok()) return outcome.error();
    v1::ReloadReply reply;
    v1::Reloaded& out = *reply.add_nodes();
    out.set_node(self);
    out.set_complete(outcome->problems.empty());
    for (const std::string& option : outcome->changed)
        out.add_changed(option);
    for (const std::string& problem : outcome->problems)
        out.add_problems(readable(without_url_paths(problem)));
    for (const std::string& opened : outcome->opens)
        out.add_opens(readable(without_url_paths(opened)));
    return reply;
}

}  // namespace

void fill(const ListenerGroup& listener, v1::Listener& out) {
    const ListenerCounts counts = listener.counts();
    out.set_url(listener.text());
    out.set_connections(counts.connections);
    out.set_max_connections(listener.connections_max());
    out.set_accepted(counts.accepted);
    out.set_refused(counts.refused_full + counts.refused_rate + counts.refused_address);
    out.set_enabled(listener.enabled());
}

Result<v1::NodeShowReply> requests::ShowNode::answer(InspectedNode& node, const Nothing&) {
    v1::NodeShowReply reply;
    v1::NodeDetail& out = *reply.add_nodes();
    out.set_node(node.id.value());
    out.set_version(node.own.version);
    out.set_revision(node.own.revision);
    out.set_not_ready(node.own.not_ready());
    out.set_ready(out.not_ready().empty());
    const auto uptime = SystemClock().now() - node.own.started;
    out.set_uptime_seconds(static_cast<uint64_t>(uptime / std::chrono::seconds(1)));
    out.set_clients(node.own.clients());
    out.set_memory_bytes(resident_bytes());
    const storage::DiskUse disk = storage::disk_use(node.own.data_dir);
    out.set_disk_bytes(disk.bytes_total);
    out.set_disk_used_bytes(disk.bytes_used);
    out.set_disk_full(node.own.disk_full());
    const std::vector<cluster::ReplicaLook> replicas = node.cluster.look().replicas();
    out.set_replicas_stopped(
        static_cast<uint32_t>(std::ranges::count(replicas, false, &cluster::ReplicaLook::sound)));
    add_faults(node.cluster, replicas, out);
    if (std::ranges::any_of(node.own.listeners, &ListenerGroup::out_of_descriptors))
        out.add_faults("out of file descriptors, so it accepts no connections");
    for (const ListenerGroup* each : node.own.listeners) {
        if (each->full()) out.add_faults(readable(each->text()) + " is at max_connections");
    }
    return reply;
}

Result<v1::ListenerListReply> requests::ListListeners::answer(InspectedNode& node, const Nothing&) {
    v1::ListenerListReply reply;
    for (const ListenerGroup* each : node.own.listeners) {
        v1::Listener& out = *reply.add_listeners();
        fill(*each, out);
        out.set_node(node.id.value());
    }
    return reply;
}

Result<v1::CertificateListReply> requests::ListCertificates::answer(InspectedNode& node,
                                                                    const Nothing&) {
    using Days = std::chrono::duration<double, std::chrono::days::period>;
    v1::CertificateListReply reply;
    for (const CertificateFacts& each : node.own.certificates()) {
        v1::Certificate& out =
            each.revocation_list ? *reply.add_revocation_lists() : *reply.add_certificates();
        out.set_use(each.use);
        out.set_node(node.id.value());
        out.set_subject(each.subject);
        out.set_issuer(each.issuer);
        out.set_not_after(
            fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(each.period.not_after.count())));
        const Days left = each.period.not_after - SystemClock().wall();
        out.set_days_left(std::floor(left.count() * 100) / 100);
        out.set_lifetime_days(std::max(Days(each.period.lifetime()).count(), 0.0));
        out.set_sha256(each.sha256);
        out.set_file(readable(each.file));
        out.set_problem(readable(each.problem));
        if (each.revocation_list &&
            each.overdue(std::chrono::floor<std::chrono::seconds>(SystemClock().wall())))
            out.set_problem(fmt::format("the revocation list in \"{}\" {} at {}", out.file(),
                                        left.count() < 0 ? "expired" : "expires", out.not_after()));
    }
    return reply;
}

Result<v1::ReplicaListReply> requests::ListReplicas::answer(InspectedNode& node, const Nothing&) {
    v1::ReplicaListReply reply;
    const std::vector<cluster::ReplicaLook> looks = node.cluster.look().replicas();
    cluster::list_replicas(looks, node.cluster.damage().scrubber().state().damaged_groups, node.id,
                           reply);
    for (std::size_t at = 0; at < looks.size(); ++at)
        reply.mutable_replicas(static_cast<int>(at))->set_failure(readable(looks[at].failure));
    return reply;
}

Result<v1::ReloadReply> requests::ReloadCertificates::answer(InspectedNode& node, const Nothing&) {
    return reload(node.own, ReloadScope::Certificates, node.id.value());
}

Result<v1::ReloadReply> requests::ReloadConfig::answer(InspectedNode& node, const Nothing&) {
    return reload(node.own, ReloadScope::Everything, node.id.value());
}

Result<std::string> requests::ReportImpairment::answer(InspectedNode& node, const Nothing&) {
    return node.cluster.impairment();
}

// It answers as soon as the hand-over has begun.
Result<cluster::Nothing> requests::HandOverGroup::answer(InspectedNode& node,
                                                         const Question& question) {
    const Status begun =
        node.cluster.look().hand_over(GroupId(question.group()), NodeId(question.node()));
    if (!begun.ok()) return begun.error();
    return Nothing();
}

}  // namespace quorate::broker
