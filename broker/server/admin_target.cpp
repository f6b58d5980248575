#include "broker/server/admin_target.h"

#include <algorithm>
#include <utility>

#include "broker/security/cluster_bans.h"
#include "broker/security/cluster_tokens.h"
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

}  // namespace

AdminTarget admin_target(NodeContext& node, cluster::Cluster& cluster, CredentialStore& credentials,
                         AclStore& acl, const AuditTrail& audit) {
    AdminTarget target;
    target.layout = cluster.layout();
    target.summary = [&] { return cluster.asked_summary(); };
    target.overview = {[&] { return cluster.summary(); }, !node.deployment.has_peers,
                       node.config.console.history};
    target.order = [&](const cluster::NodeOrder& order) { return cluster.order(order); };
    target.place = [&](const cluster::PlaceGroup& group) { return cluster.place(group); };
    target.users = [&] {
        cluster::MetaUsers users = *cluster.users();
        std::erase_if(users, [](const auto& each) { return !is_user(each.first); });
        return users;
    };
    target.bans = [&] { return bans_among(*cluster.users()); };
    target.change_ban = [&](const std::string& client_id, auto until) {
        const UserOrder order = ban_order(client_id, until);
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
        target.change_user = [&](const UserOrder& order) { return credentials.change_user(order); };
        target.put_user = [&](const UserForm& form) { return credentials.put_user(form); };
        target.set_password = [&](const PasswordChange& change) {
            return credentials.set_password(change);
        };
    }
    target.rules = [&] {
        const auto rules = cluster.rules();
        return rules == nullptr ? cluster::MetaRules() : *rules;
    };
    target.check_rules = [&](const std::string& name, const std::string& text) {
        return acl.check_rules(name, text);
    };
    target.change_rules = [&](const RulesOrder& order) { return acl.change_rules(order); };
    target.test_rules = [&](const std::vector<std::string>& words) {
        return acl.test_rules(words);
    };
    target.backup = [&](const AdminTarget::Sink& sink) {
        return cluster.backup(node.build.version, sink);
    };
    target.nodes = {[&] { return cluster.running(); },
                    [&](NodeId id, std::string question, cluster::BrokerReply reply) {
                        cluster.ask_broker(id, std::move(question), std::move(reply));
                    },
                    [&](NodeId id) { return why_unreachable(cluster, id); }};
    if (audit.log() != nullptr) target.audit = [&](const AdminAct& act) { audit.note_admin(act); };
    return target;
}

}  // namespace quorate::broker
