#include "cluster/runtime/standalone_node.h"

#include <atomic>
#include <future>
#include <latch>
#include <thread>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/alone.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kIncarnationLimit{30};
constexpr std::chrono::seconds kStartLimit{60};
constexpr std::chrono::milliseconds kStartPoll{2};
constexpr ReplicaId kOnlyReplica = replica_id(NodeId(1), kFoundingReplica);

}  // namespace

Result<ShardLayout> StandaloneNode::enter(GroupHost& host, Machine machine, Here /*here*/) {
    host_ = &host;
    machine_ = std::move(machine);
    const DiskName name{options_.seed, options_.layout};
    if (Status named = name_alone(host, options_.host.storage.data_dir, name); !named.ok())
        return named.error();
    return options_.layout;
}

Status StandaloneNode::add_groups() {
    // There is no other node, so a change is made as soon as this node obeys it.
    meta_.answer_when_made([this](LogIndex index) { meta_.made(index); }, options_.rights_changed);
    asker_ = std::make_unique<MetaAsker>(*host_, meta_);
    const auto add = [this](GroupId group, StateMachine& machine) {
        GroupOptions group_options;
        group_options.id = group;
        group_options.self = kOnlyReplica;
        group_options.configuration = {{kOnlyReplica}};
        group_options.seed = options_.seed;
        group_options.log_memory_bytes = 0;  // no follower asks for applied entries
        return host_->add_group(group_options, machine);
    };
    if (Status status = add(kMetaGroup, meta_); !status.ok()) return status;
    groups_ = {kWildcardsGroup};
    for (uint32_t s = 0; s < options_.layout.shards; ++s)
        groups_.push_back(group_of(ShardId(s)));
    for (const GroupId group : groups_) {
        if (Status status = add(group, *machine_(group)); !status.ok()) return status;
    }
    return {};
}

Result<Incarnation> StandaloneNode::join(Exchange& /*exchange*/, Directory& directory) {
    // This node has the only replica of each group, so a damaged one can never be rebuilt.
    if (const std::string unsound = unsound_groups(); !unsound.empty()) {
        return Error{ErrorCode::Corrupt,
                     "the data directory is damaged, and no other node has a replica: " + unsound +
                         "restore it from a backup, or start with an empty directory"};
    }
    const DiskName name{options_.seed, options_.layout};
    auto incarnation = start_alone(
        *host_, meta_, *asker_, decode_disk_name(host_->engine().cluster_id()).value_or(name),
        options_.node.name, options_.node.feature_level, kIncarnationLimit);
    if (!incarnation.ok()) return incarnation;
    self_ = node_of(*incarnation);
    // The groups exist at this point. Each runner gets its group on its own worker.
    on_each_runner(
        [this](GroupRunnerBase& runner) { runner.set_group(host_->group(runner.group_id())); });
    if (Status status = show_tables(directory); !status.ok()) return status.error();
    return incarnation;
}

void StandaloneNode::on_each_runner(const std::function<void(GroupRunnerBase&)>& work) {
    std::latch done(static_cast<std::ptrdiff_t>(groups_.size()));
    for (const GroupId group : groups_) {
        host_->worker_of(group).post_reserved([this, &work, &done, group] {
            work(static_cast<GroupRunnerBase&>(*machine_(group)));
            done.count_down();
        });
    }
    done.wait();
}

// Waits until every committed route is in the route table. That must precede all publishing: a
// message matched against an incomplete table would be acknowledged without reaching its
// subscribers.
Status StandaloneNode::show_tables(Directory& directory) {
    const auto deadline = std::chrono::steady_clock::now() + kStartLimit;
    std::atomic<uint32_t> unled{1};
    while (unled.load() > 0) {
        if (std::chrono::steady_clock::now() > deadline) {
            return Error{ErrorCode::Unavailable,
                         "a Raft group elected no leader at startup: " + unsound_groups()};
        }
        unled = 0;
        on_each_runner([&](GroupRunnerBase& runner) {
            if (!runner.led()) ++unled;
        });
        if (unled.load() > 0) std::this_thread::sleep_for(kStartPoll);
    }
    std::promise<void> shown;
    // The initial 1 keeps the count above zero until every runner has submitted its routes.
    std::atomic<uint32_t> waiting{1};
    const auto arrived = [&shown, &waiting] {
        if (--waiting == 0) shown.set_value();
    };
    on_each_runner([&](GroupRunnerBase& runner) {
        ++waiting;
        directory.change(runner.table_ops(), arrived);
    });
    arrived();
    shown.get_future().get();
    return {};
}

std::string StandaloneNode::unsound_groups() {
    std::string text;
    for (const GroupReport& report : host_->reports()) {
        if (report.health == GroupHealth::Sound) continue;
        text += fmt::format("group {}: {}; ", report.id.value(), report.failure);
    }
    return text;
}

ClusterSummary StandaloneNode::summary() const {
    // The only voter leads every group.
    ClusterSummary out = summarize(*meta_.view().state, [this](GroupId) { return self_; });
    // `meta` records the zone only when the node becomes a cluster, so show the configured one.
    for (NodeSummary& node : out.nodes) {
        if (node.node == self_ && !options_.node.zone.empty()) node.zone = options_.node.zone;
    }
    out.self = self_;
    out.not_ready = readiness_();
    return out;
}

void StandaloneNode::ask_broker(NodeId node, std::string /*question*/, BrokerReply reply) {
    reply(Error{ErrorCode::NotFound,
                fmt::format("node {} does not exist: this node is standalone", node.value())});
}

}  // namespace quorate::cluster
