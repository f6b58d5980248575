#include "broker/server/admin_target.h"

#include <algorithm>
#include <utility>

#include "broker/admin/apply/ownership.h"
#include "broker/security/cluster_bans.h"
#include "broker/security/cluster_tokens.h"
#include "broker/security/record_fingerprint.h"
#include "broker/security/user_editor.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {
namespace {

std::string why_unreachable(const cluster::Cluster& of, NodeId node) {
    const auto summary = of.summary();
    if (!summary.ok()) return "";
    const auto found = std::ranges::find(summary->nodes, node, &cluster::NodeSummary::node);
    if (found == summary->nodes.end() || found->running != Incarnation()) return "";
    return found->name + " is unreachable";
}

void add_staging(NodeContext& node, cluster::Cluster& cluster, AdminTarget& target) {
    target.records = [&] { return cluster.records(); };
    target.change_records = std::bind_front(&cluster::Cluster::change_users, &cluster);
    target.replace_record = std::bind_front(&cluster::Cluster::replace_user, &cluster);
    target.fingerprint = fingerprint_of;
    target.owner_of = [&](cluster::RecordKind kind, std::string_view name) {
        return std::string(read_writer(cluster.records().staging->writer_of(kind, name)).owner);
    };
    target.stage = [&](cluster::StageChanges command) {
        // Every node holds the stages, and about as much again while it switches one.
        command.bytes_max =
            std::clamp<uint64_t>(node.memory_limit.load() / 4, 32U << 20U, 1U << 30U);
        return cluster.stage(command);
    };
    target.switch_stage = std::bind_front(&cluster::Cluster::switch_stage, &cluster);
}

}  // namespace

NodeDoor node_door(cluster::Cluster& cluster) {
    return {[&] { return cluster.running(); },
            [&](NodeId id, std::string question, cluster::BrokerReply reply) {
                cluster.ask_broker(id, std::move(question), std::move(reply));
            },
            [&](NodeId id) { return why_unreachable(cluster, id); }};
}

AdminTarget admin_target(NodeContext& node, cluster::Cluster& cluster, AclStore& acl,
                         const AuditTrail& audit) {
    AdminTarget target;
    target.layout = cluster.layout();
    target.summary = [&] { return cluster.asked_summary(); };
    target.has = std::bind_front(&cluster::Cluster::has, &cluster);
    target.why_needed = [&](NodeId id) { return cluster.why_needed(id); };
    target.overview = {[&] { return cluster.summary(); }, !node.deployment.has_peers,
                       node.config.console.history, [&] { return acl.left_open(); }};
    target.order = [&](const cluster::NodeOrder& order) { return cluster.order(order); };
    target.place = [&](const cluster::PlaceGroup& group) { return cluster.place(group); };
    target.users = [&] { return cluster.users(); };
    target.bans = [&] { return bans_among(*cluster.users()); };
    target.change_ban = [&](const Banned& banned, auto until) {
        const UserOrder order = ban_order(banned, until);
        return cluster.change_user(order.name, order.text);
    };
    target.tokens = [&] { return tokens_among(*cluster.users()); };
    target.change_token = [&](const IssuedToken& token) {
        const UserOrder order = token_order(token);
        return cluster.change_user(order.name, order.text);
    };
    target.calls = &node.admin_calls;
    target.read_history = [&](const cluster::HistoryQuery& query, auto within) {
        return cluster.look().read_history(query, within);
    };
    if (node.config.auth.cluster_users) {
        const UserEditor editor(cluster, node.memory_limit, node.config.auth.rehash_passwords);
        target.change_user = std::bind_front(&UserEditor::change_user, editor);
        target.change_users = [&node, editor](UserBatch& batch) -> Result<cluster::MetaCode> {
            if (batch.orders.size() > cluster::kFewUsers && batch.orders.front().text &&
                node.status.disk_full())
                return Error{
                    ErrorCode::LimitExceeded,
                    "cannot import users, because the disk is full; see storage.disk_high_water"};
            return editor.change_users(batch);
        };
        target.put_user = std::bind_front(&UserEditor::put_user, editor);
        target.set_password = std::bind_front(&UserEditor::set_password, editor);
    }
    target.rules = [&] {
        const auto rules = cluster.rules();
        return rules == nullptr ? cluster::MetaRules() : *rules;
    };
    add_staging(node, cluster, target);
    target.check_rules = [&](const std::string& name, const std::string& text) {
        return acl.check_rules(name, text);
    };
    target.change_rules = std::bind_front(&AclStore::change_rules, &acl);
    target.joined_warnings = std::bind_front(&AclStore::joined_warnings, &acl);
    target.acl = {std::bind_front(&AclStore::tenant_rules, &acl),
                  std::bind_front(&AclStore::opened_by_lists, &acl),
                  std::bind_front(&AclStore::opened_by_groups, &acl)};
    target.test_rules = [&](const std::vector<std::string>& words) {
        return acl.test_rules(words);
    };
    target.backup = [&](const AdminTarget::Sink& sink) {
        return cluster.backup(node.build.version, sink);
    };
    target.nodes = node_door(cluster);
    if (audit.log() != nullptr) target.audit = [&](const AdminAct& act) { audit.note_admin(act); };
    return target;
}

}  // namespace quorate::broker
