#include "broker/server/admin_target.h"

#include <algorithm>
#include <utility>

#include "broker/edge/publish/admin_publisher.h"
#include "cluster/runtime/node_look.h"
#include "proto/base/environment.h"
#include "storage/state_store.h"

namespace quorate::broker {
namespace {

std::string why_unreachable(const cluster::Cluster& of, NodeId node) {
    const auto summary = of.summary();
    if (!summary.ok()) return "";
    const auto found = std::ranges::find(summary->nodes, node, &cluster::NodeSummary::node);
    if (found == summary->nodes.end() || found->running != Incarnation()) return "";
    return found->name + " is unreachable";
}

}  // namespace

NodeDoor node_door(cluster::Cluster& cluster) {
    return {[&] { return cluster.running(); },
            [&](NodeId id, std::string question, cluster::BrokerReply reply) {
                cluster.ask_broker(id, std::move(question), std::move(reply));
            },
            [&](NodeId id) { return why_unreachable(cluster, id); }};
}

AdminTarget NodeAdminTarget::target() {
    return {*this,
            *this,
            *this,
            *this,
            node_door(cluster_),
            cluster_.layout(),
            node_.config.console.history};
}

cluster::MetaRules NodeAdminTarget::rules() const {
    const auto rules = cluster_.rules();
    return rules == nullptr ? cluster::MetaRules() : *rules;
}

Status NodeAdminTarget::change_users(UserBatch& batch) {
    if (batch.orders.size() > cluster::kFewUsers && batch.orders.front().text &&
        node_.status.disk_full()) {
        return Error{ErrorCode::LimitExceeded,
                     "cannot import users, because the disk is full; see storage.disk_high_water"};
    }
    return editor_.change_users(batch);
}

Result<cluster::MetaAnswer> NodeAdminTarget::stage(cluster::StageChanges command, bool dry_run) {
    // Every node holds the stages, and about as much again while it switches one.
    command.bytes_max = std::clamp<uint64_t>(node_.memory_limit.load() / 4, 32U << 20U, 1U << 30U);
    if (!dry_run) return cluster_.stage(command);
    storage::StateBatch unused;
    const std::lock_guard lock(dry_mutex_);
    for (const cluster::DropStage& left : dry_watch_.abandoned(dry_stages_, SystemClock().now()))
        dry_stages_.drop(left.stage, unused);
    command.base = 0;
    // A part is out of turn if another node has answered an earlier one. The switch says so.
    const cluster::MetaCode code = dry_stages_.add(command, unused);
    cluster::MetaAnswer answer;
    if (code != cluster::MetaCode::Stale) answer.code = code;
    return answer;
}

cluster::Staging NodeAdminTarget::take_dry_stage(uint64_t stage) {
    storage::StateBatch unused;
    const std::lock_guard lock(dry_mutex_);
    cluster::Staging taken = dry_stages_;
    dry_stages_.drop(stage, unused);
    return taken;
}

Result<TestMessageAck> NodeAdminTarget::publish(TestMessage message,
                                                const std::function<bool()>& cancelled) {
    return publish::publish_as_admin(parts_.loop, std::move(message), cancelled);
}

cluster::HistoryPage NodeAdminTarget::read_history(const cluster::HistoryQuery& query,
                                                   std::chrono::milliseconds within) const {
    return cluster_.look().read_history(query, within);
}

}  // namespace quorate::broker
