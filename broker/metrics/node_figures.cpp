#include "broker/metrics/node_figures.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/metrics/families.h"
#include "cluster/runtime/node_look.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

using cluster::ClusterSummary;

constexpr std::chrono::milliseconds kLookEvery{900};

// All classes of traffic with one node.
struct PeerFigures {
    std::string name;
    double up = 1;
    double rtt = 0;
    double skew = 0;
    double queued = 0;
    double attempts = 0;
    double bytes_out = 0;
    double bytes_in = 0;
};
using Peers = std::map<NodeId, PeerFigures>;

// While a node takes the place of a dead one both have one name: the older one gets its number.
std::string name_of(const ClusterSummary& summary, NodeId node) {
    const auto found = std::ranges::find(summary.nodes, node, &cluster::NodeSummary::node);
    std::string number = std::string("#").append(std::to_string(node.value()));
    if (found == summary.nodes.end()) return number;
    const bool replaced = std::ranges::any_of(summary.nodes, [&](const auto& other) {
        return other.node > node && other.name == found->name;
    });
    return replaced ? found->name + number : found->name;
}

Peers peers_of(const ClusterSummary& summary, const std::vector<link::LinkState>& links) {
    Peers peers;
    for (const link::LinkState& link : links) {
        PeerFigures& peer = peers[link.node];
        if (peer.name.empty()) peer.name = name_of(summary, link.node);
        if (!link.up_out || !link.up_in) peer.up = 0;
        peer.queued += static_cast<double>(link.queue_bytes);
        peer.attempts += static_cast<double>(link.attempts);
        peer.bytes_out += static_cast<double>(link.bytes_out);
        peer.bytes_in += static_cast<double>(link.bytes_in);
        if (link.traffic != TrafficClass::Consensus || !link.up_out) continue;
        peer.rtt = std::chrono::duration<double>(link.rtt).count();
        peer.skew = std::chrono::duration<double>(link.skew).count();
    }
    return peers;
}

uint64_t spare_voters(const ClusterSummary& summary, const Peers& peers) {
    const auto reached = [&](NodeId node) {
        return node == summary.self || (peers.contains(node) && peers.at(node).up > 0);
    };
    std::optional<uint64_t> least;
    for (const cluster::GroupSummary& group : summary.groups) {
        const uint64_t there =
            std::min<uint64_t>(group.voters_running,
                               static_cast<uint64_t>(std::ranges::count_if(group.voters, reached)));
        const uint64_t spare = there - std::min<uint64_t>(there, group.voters.size() / 2 + 1);
        least = std::min(least.value_or(spare), spare);
    }
    return least.value_or(0);
}

void write_cluster(Families& out, const ClusterSummary& summary) {
    const auto groups = [&](const char* name, const auto& affected, const char* help) {
        out.begin(name, help);
        out.add({}, static_cast<double>(std::ranges::count_if(summary.groups, affected)));
    };
    groups(
        "quorate_raft_groups_without_quorum",
        [](const cluster::GroupSummary& each) { return !each.has_quorum(); },
        "Raft groups in which this node cannot reach a quorum of voters.");
    groups(
        "quorate_raft_under_replicated_groups",
        [](const cluster::GroupSummary& each) { return each.under_replicated(); },
        "Raft groups in which this node reaches fewer voters than the replication factor "
        "requires.");
    out.begin("quorate_cluster_view_stale",
              "1 if this node has no lease from the meta group, so its view of the cluster may be "
              "outdated.");
    out.add({}, summary.stale ? 1 : 0);
    const auto running = std::ranges::count_if(
        summary.nodes, [](const auto& each) { return each.running != Incarnation(); });
    out.begin("quorate_cluster_members", "Members of the cluster, as this node sees them.");
    out.add({{"state", "running"}}, static_cast<double>(running));
    out.add({{"state", "unreachable"}},
            static_cast<double>(cluster::unreachable_nodes(summary).size()));
}

void write_peers(Families& out, const Peers& peers) {
    const auto each = [&](const char* name, double PeerFigures::*figure, const char* help) {
        out.begin(name, help);
        for (const auto& [node, peer] : peers)
            out.add({{"peer", peer.name}}, peer.*figure);
    };
    each("quorate_link_up", &PeerFigures::up, "1 if all streams to and from the peer are open.");
    each("quorate_clock_skew_seconds", &PeerFigures::skew,
         "Minimum amount by which the peer's wall clock is ahead of this node's; negative if it is "
         "behind.");
    each("quorate_peer_rtt_seconds", &PeerFigures::rtt, "Latest round-trip time to the peer.");
    each("quorate_peer_send_queue_bytes", &PeerFigures::queued,
         "Bytes queued for sending to the peer.");
    each("quorate_peer_reconnects_total", &PeerFigures::attempts,
         "Attempts to open a stream to the peer.");
    out.begin("quorate_peer_bytes_total", "Message bytes received from and sent to the peer.");
    for (const auto& [node, peer] : peers) {
        out.add({{"peer", peer.name}, {"dir", "in"}}, peer.bytes_in);
        out.add({{"peer", peer.name}, {"dir", "out"}}, peer.bytes_out);
    }
}

void write_listeners(Families& out, const std::vector<std::unique_ptr<ListenerGroup>>& listeners) {
    const auto each = [&](const char* name, uint64_t ListenerCounts::*figure, const char* help) {
        out.begin(name, help);
        for (const auto& one : listeners)
            out.add({{"listener", one->text()}}, static_cast<double>(one->counts().*figure));
    };
    each("quorate_listener_sockets", &ListenerCounts::connections, "Open sockets of a listener.");
    each("quorate_listener_accepted_total", &ListenerCounts::accepted,
         "Sockets that a listener accepted.");
    each("quorate_listener_full_total", &ListenerCounts::refused_full,
         "Connections that a listener refused because it reached max_connections.");
}

ReplicaFigures figures_of(const cluster::Group& group) {
    ReplicaFigures out;
    out.role = "stopped";
    if (group.health() != cluster::GroupHealth::Sound) return out;
    const auto members = group.configuration();
    out.role = group.leading() ? "leader" : members.votes(group.self()) ? "follower" : "learner";
    out.term = group.term().value();
    out.leader = cluster::node_of(group.leader()).value();
    out.committed = group.committed().value();
    out.applied = group.applied().value();
    out.last = group.last_index().value();
    out.voters = members.voters.size();
    out.learners = members.learners.size();
    for (const cluster::GroupFollower& each : group.followers()) {
        if (each.replica == group.self()) continue;
        out.lags[cluster::node_of(each.replica)] =
            out.last - std::min(out.last, each.match.value());
    }
    return out;
}

}  // namespace

NodeFigures::NodeFigures(Metrics& metrics, std::string name, std::string role)
    : name_(std::move(name)), role_(std::move(role)), shard_(metrics.make_shard()) {}

void NodeFigures::look(cluster::Cluster& cluster, std::chrono::nanoseconds now) {
    if (now - looked_ < kLookEvery) return;
    const std::chrono::nanoseconds before = std::exchange(looked_, now);
    const auto summary = cluster.summary();
    const std::lock_guard lock(mutex_);
    if (before.count() != 0 && summary.ok() && summary->leaderless > 0) {
        shard_.add<Metric::RaftLeaderlessTime>(static_cast<uint64_t>((now - before).count()));
    }
    for (uint16_t number = 0; number < cluster.look().workers(); ++number) {
        const WorkerId worker(number);
        if (workers_[worker].asked) continue;
        workers_[worker].asked = cluster.look().post(
            worker, [this, worker](const auto& groups) { read_replicas(worker, groups); });
    }
}

void NodeFigures::read_replicas(WorkerId worker, const std::vector<const cluster::Group*>& groups) {
    OfWorker fresh;
    for (const cluster::Group* group : groups)
        fresh.replicas.emplace(group->id(), figures_of(*group));
    const std::lock_guard lock(mutex_);
    std::swap(workers_[worker], fresh);
}

void NodeFigures::note_config(std::string_view text) {
    std::string common;
    while (!text.empty()) {
        const std::string_view line =
            text.substr(0, std::min(text.find('\n'), text.size() - 1) + 1);
        text.remove_prefix(line.size());
        // Not what names a file: each machine may keep it elsewhere.
        if (line.starts_with("mqtt.content_rules")) continue;
        for (const char* option : {"mqtt.", "shared.", "auth.allow_anonymous", "auth.chain",
                                   "auth.client_ids", "auth.cluster_users", "auth.deny_action"}) {
            if (line.starts_with(option)) common += line;
        }
    }
    const std::lock_guard lock(mutex_);
    shard_.set<Metric::ConfigHash>(hash64(common) >> 32U);
}

void NodeFigures::note_compaction(bool ok, std::chrono::nanoseconds took) {
    const std::lock_guard lock(mutex_);
    shard_.add<Metric::Compactions>(ok ? ResultLabel::Ok : ResultLabel::Failed);
    shard_.observe<Metric::CompactionTime>(took);
}

std::string NodeFigures::scrape(const cluster::Cluster& cluster,
                                const std::vector<std::unique_ptr<ListenerGroup>>& listeners) {
    const auto summary = cluster.summary();
    if (!summary.ok()) return {};
    const Peers peers = peers_of(*summary, cluster.links());
    Families out;
    out.begin(
        "quorate_node_info",
        "Always 1. The labels give the node's name, ID and role: alone (standalone) or member.");
    out.add({{"name", name_}, {"id", std::to_string(summary->self.value())}, {"role", role_}}, 1);
    write_cluster(out, *summary);
    write_listeners(out, listeners);
    if (!peers.empty()) write_peers(out, peers);

    const auto up = static_cast<uint64_t>(
        std::ranges::count_if(peers, [](const auto& each) { return each.second.up > 0; }));
    const std::lock_guard lock(mutex_);
    shard_.set<Metric::Peers>(PeerStateLabel::Up, up);
    shard_.set<Metric::Peers>(PeerStateLabel::Down, peers.size() - up);
    shard_.set<Metric::RaftSpareVoters>(spare_voters(*summary, peers));
    shard_.set<Metric::RaftLeaderless>(summary->leaderless);
    shard_.set<Metric::RebalancePending>(summary->moving);
    uint64_t learners = 0;
    for (const auto& [id, worker] : workers_) {
        for (const auto& [group, replica] : worker.replicas) {
            if (replica.role == "learner") ++learners;
        }
    }
    // Workers count them among the followers, and the shards of a gauge add up.
    shard_.set<Metric::RaftGroups>(RaftRoleLabel::Learner, learners);
    shard_.set<Metric::RaftGroups>(RaftRoleLabel::Follower, uint64_t{0} - learners);
    return out.take();
}

std::string NodeFigures::groups_page(const cluster::Cluster& cluster) const {
    const auto summary = cluster.summary();
    if (!summary.ok()) return {};
    std::vector<std::pair<std::string_view, ReplicaFigures>> here;
    for (const cluster::GroupSummary& group : summary->groups) {
        const std::lock_guard lock(mutex_);
        for (const auto& [id, worker] : workers_) {
            const auto found = worker.replicas.find(group.group);
            if (found != worker.replicas.end()) here.emplace_back(group.name, found->second);
        }
    }
    Families out;
    out.begin("quorate_raft_role", "1 for the current role of this node's replica of the group.");
    for (const auto& [group, replica] : here) {
        for (const char* role : {"leader", "follower", "learner", "stopped"})
            out.add({{"group", group}, {"role", role}}, replica.role == role ? 1 : 0);
    }
    const auto each = [&](const char* name, uint64_t ReplicaFigures::*figure, const char* help) {
        out.begin(name, help);
        for (const auto& [group, replica] : here)
            out.add({{"group", group}}, static_cast<double>(replica.*figure));
    };
    each("quorate_raft_term", &ReplicaFigures::term, "Current Raft term of the replica.");
    each("quorate_raft_leader", &ReplicaFigures::leader,
         "Node ID of the group's leader; 0 if there is none.");
    each("quorate_raft_commit_index", &ReplicaFigures::committed,
         "Index of the last committed entry.");
    each("quorate_raft_applied_index", &ReplicaFigures::applied,
         "Index of the last applied entry.");
    each("quorate_raft_last_log_index", &ReplicaFigures::last, "Index of the last log entry.");
    each("quorate_raft_voters", &ReplicaFigures::voters, "Voting replicas of the group.");
    each("quorate_raft_learners", &ReplicaFigures::learners, "Non-voting replicas of the group.");
    out.begin("quorate_raft_peer_match_lag",
              "Log entries by which the peer lags, in groups that this node leads.");
    for (const auto& [group, replica] : here) {
        for (const auto& [node, lag] : replica.lags)
            out.add({{"group", group}, {"peer", name_of(*summary, node)}},
                    static_cast<double>(lag));
    }
    return out.take();
}

}  // namespace quorate::broker
