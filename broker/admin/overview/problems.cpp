#include "broker/admin/overview/problems.h"

#include <algorithm>
#include <array>
#include <utility>

#include <quorate/v1/diagnostics.pb.h>

#include <fmt/format.h>

namespace quorate::broker {
namespace {

struct ProblemRow {
    ProblemKind kind;
    const char* code;
    const char* severity;
    const char* runbook;
    const char* advice;  // {0} is the subject
};

constexpr auto kProblemRows = std::to_array<ProblemRow>({
    {ProblemKind::NoQuorum, "no_quorum", kSeverityCritical, "QuorateNoMajority",
     "Start the missing nodes, in any order, and keep their data directories. If they are "
     "running, repair the network between the nodes; the other side may still have a quorum. "
     "If their disks are lost, follow docs/disaster-recovery.md."},
    {ProblemKind::GroupsLeaderless, "groups_leaderless", kSeverityCritical,
     "QuorateShardsWithoutLeader",
     "An election takes a few seconds. If it takes longer, `quoratectl raft groups` shows which "
     "nodes hold the replicas of these groups."},
    {ProblemKind::NodeDown, "node_down", kSeverityWarning, "QuorateNodeDown",
     "Start {0} again; its log says why it stopped. Do not restart another node meanwhile. If "
     "its data is lost, start a node with the same name and an empty data directory, which takes "
     "its place."},
    {ProblemKind::NodeUnreachable, "node_unreachable", kSeverityWarning, "QuorateLinksMissing",
     "Check that {0} is running, and that DNS, firewalls and certificates let the other nodes "
     "connect to its cluster address."},
    {ProblemKind::NodeUnresponsive, "node_unresponsive", kSeverityWarning, "QuorateLoopsLate",
     "It may be starting, overloaded or paused. Check its log and the load of its machine."},
    {ProblemKind::NodeNotReady, "node_not_ready", kSeverityWarning, "QuorateNodeNotReady",
     "This is normal for a few seconds after a start. If it lasts, read "
     "`quoratectl node logs {0}`."},
    {ProblemKind::NodeDraining, "node_draining", kSeverityWarning, "QuorateDrainStuck",
     "Nothing needs to be done if this is planned. `quoratectl node undrain {0}` cancels a drain "
     "or a removal."},
    {ProblemKind::ClientsUnbalanced, "clients_unbalanced", kSeverityWarning,
     "QuorateClientsUnbalanced",
     "Clients stay with their node when another one joins or restarts. "
     "`quoratectl cluster rebalance --dry-run` shows how many would move."},
    {ProblemKind::ViewStale, "view_stale", kSeverityWarning, "QuorateNoMajority",
     "This is normal during an election. If it lasts, ask another node and check the network."},
    {ProblemKind::GroupsUnderReplicated, "groups_under_replicated", kSeverityWarning,
     "QuorateReplicasMissing",
     "Bring back any missing node. If all nodes run, `quoratectl raft groups` shows the replicas "
     "that are still being built."},
    {ProblemKind::ReplicaStopped, "replica_stopped", kSeverityCritical, "QuorateReplicaStopped",
     "`quoratectl raft status` names the groups, and the log of {0} says how to rebuild them."},
    {ProblemKind::FollowersBehind, "followers_behind", kSeverityWarning, "QuorateFollowersBehind",
     "`quoratectl raft status` shows which node is behind. Check its disk and its network."},
    {ProblemKind::VersionsDiffer, "versions_differ", kSeverityWarning, "QuorateVersionsDiffer",
     "Complete the upgrade, one node at a time. `quoratectl cluster version` lists the versions."},
    {ProblemKind::DiskFilling, "disk_filling", kSeverityWarning, "QuorateDiskFilling",
     "Add disk space, or find large queues with `quoratectl queue list --away` and purge them."},
    {ProblemKind::DiskFull, "disk_full", kSeverityCritical, "QuorateDiskFull",
     "Add disk space now, or find large queues with `quoratectl queue list --away` and purge "
     "them."},
    {ProblemKind::MemoryOverload, "memory_overload", kSeverityWarning, "QuorateOverload",
     "Find slow subscribers with `quoratectl client list --queued 1000`, or give the node more "
     "memory and raise limits.memory_high_water."},
    {ProblemKind::MemoryRefusesConnects, "memory_refuses_connects", kSeverityCritical,
     "QuorateRefusesConnects",
     "Find slow subscribers with `quoratectl client list --queued 1000` and disconnect them, or "
     "give the node more memory and raise limits.memory_high_water."},
    {ProblemKind::CertificateEnds, "certificate_ends", kSeverityWarning, "QuorateCertificateEnds",
     "Renew the certificate, then run `quoratectl tls reload`."},
    {ProblemKind::CertificateEndsSoon, "certificate_ends_soon", kSeverityCritical,
     "QuorateCertificateEndsSoon", "Renew the certificate now, then run `quoratectl tls reload`."},
    {ProblemKind::CertificateRefused, "certificate_refused", kSeverityWarning,
     "QuorateReloadFailed",
     "Correct the file before {0} restarts. The node reads it again by itself; a new path or "
     "psk_file needs `quoratectl config reload`."},
    {ProblemKind::CertificateBreaksLinks, "certificate_breaks_links", kSeverityCritical,
     "QuorateCertificateEndsSoon",
     "Replace that certificate, or add its CA to cluster.tls.ca; the nodes read the files again "
     "by themselves. Open links still work, but restart no node until then."},
    {ProblemKind::MessagesDropped, "messages_dropped", kSeverityWarning, "QuorateMessagesDropped",
     "`quoratectl queue list` shows which sessions lost messages. Delete abandoned sessions, or "
     "raise mqtt.max_queued_messages or mqtt.max_queued_bytes."},
    {ProblemKind::PublishersPaced, "publishers_paced", kSeverityWarning, "QuoratePublishersPaced",
     "Find the subscriber with `quoratectl client list --queued 1000`. Speed it up, or spread its "
     "load over a shared subscription."},
    {ProblemKind::PublishesUnanswered, "publishes_unanswered", kSeverityWarning,
     "QuoratePublishesUnanswered",
     "The publishers must send these messages again. If all nodes were running, look for a slow "
     "disk or network."},
    {ProblemKind::SubscribersEvicted, "subscribers_evicted", kSeverityWarning,
     "QuorateSubscriberEvicted",
     "The log of {0} names the clients (event=slow_subscriber_disconnected). Repair them, or "
     "raise their limits in mqtt.queue_rules."},
    {ProblemKind::QueueBudgetHigh, "queue_budget_high", kSeverityWarning, "QuorateQueueBudgetHigh",
     "Find the large queues with `quoratectl queue list` and purge them, or add disk space or "
     "memory. Above 100%, declared queues and connectors refuse messages, and sessions lose them."},
    {ProblemKind::QueueBudgetDrops, "queue_budget_drops", kSeverityCritical,
     "QuorateQueueBudgetDrops",
     "Find the large queues with `quoratectl queue list` and purge them, or add disk space or "
     "memory."},
    {ProblemKind::QueueBudgetRefuses, "queue_budget_refuses", kSeverityCritical,
     "QuoratePublishesRefused",
     "Find the large queues with `quoratectl queue declared`, `quoratectl connector list` and "
     "`quoratectl queue list`. Let them drain, or add disk space or memory, or raise the quota."},
    {ProblemKind::PublishesRefused, "publishes_refused", kSeverityCritical,
     "QuoratePublishesRefused",
     "The publishers must send these messages again. The log of {0} names the queue "
     "(event=messages_refused). Let it drain, or raise its limit."},
    {ProblemKind::MessagesLost, "messages_lost", kSeverityCritical, "QuorateMessagesLost",
     "Wills and events cannot be refused, and are lost once a full queue has used up its reserve "
     "for them. Find it with `quoratectl queue declared` and `quoratectl connector list`, and let "
     "it drain or raise its limit."},
    {ProblemKind::QueueFilling, "queue_filling", kSeverityWarning, "QuorateQueueFilling",
     "Start or add workers, or raise its limit with `quoratectl queue set {0} --max-bytes SIZE` or "
     "--max-messages. By default, a full queue refuses its publishers."},
    {ProblemKind::QueueFull, "queue_full", kSeverityCritical, "QuorateQueueFull",
     "Its publishers are refused. Start or add workers, or raise its limit with "
     "`quoratectl queue set {0} --max-bytes SIZE` or --max-messages."},
    {ProblemKind::QueueDeadLettersFilling, "queue_dead_letters_filling", kSeverityWarning,
     "QuorateQueueFilling",
     "Repair the workers and run `quoratectl queue redrive {0}`, or delete the dead letters with "
     "queue purge-dead. Once they are full, the queue refuses publishers or stops delivering."},
    {ProblemKind::QueueDeadLettersFull, "queue_dead_letters_full", kSeverityCritical,
     "QuorateQueueFull",
     "The queue refuses publishers or stops delivering. Repair the workers and run "
     "`quoratectl queue redrive {0}`, or delete the dead letters with queue purge-dead."},
    {ProblemKind::QueueKeepsOldPolicy, "queue_keeps_old_policy", kSeverityCritical,
     "QuorateQueueKeepsOldPolicy",
     "Choose a policy. After `quoratectl queue set {0} --full pace` or --full reject, it refuses "
     "publishers when it "
     "is full, and loses nothing. With --full drop_oldest it drops its oldest messages instead."},
    {ProblemKind::QueueJobsExpired, "queue_jobs_expired", kSeverityWarning,
     "QuorateQueueJobsExpired",
     "Start or add workers, or give jobs more time with `quoratectl queue set {0} --max-age off`. "
     "A message may also have an expiry of its own."},
    {ProblemKind::QueueFilterDiffers, "queue_filter_differs", kSeverityWarning,
     "QuorateQueueFilterDiffers",
     "Such workers form a second group, which keeps nothing for them. Let them subscribe with the "
     "filter that `quoratectl queue declared` shows for {0}."},
    {ProblemKind::QueueWithoutWorkers, "queue_without_workers", kSeverityWarning,
     "QuorateQueueWithoutWorkers",
     "Start its workers. If they run, check that they subscribe with QoS 1, and with the name and "
     "the filter that `quoratectl queue declared` shows for {0}."},
    {ProblemKind::QueueBacklogOld, "queue_backlog_old", kSeverityWarning, "QuorateQueueBacklogOld",
     "See {0} in `quoratectl queue declared`. If its jobs wait, add workers. If they are retried, "
     "repair the workers, or set --max-deliveries so that bad jobs become dead letters."},
    {ProblemKind::QueueDeadLetters, "queue_dead_letters", kSeverityWarning,
     "QuorateQueueDeadLetters",
     "`quoratectl queue dead-letters list {0}` gives the causes. Repair the cause and run "
     "`quoratectl queue redrive {0}`, or delete "
     "them with queue purge-dead."},
    {ProblemKind::CommandsPilingUp, "commands_piling_up", kSeverityWarning,
     "QuorateCommandsPilingUp",
     "`quoratectl command list` shows their targets. Bring these devices back or delete their "
     "sessions, and give new commands an expiry."},
    {ProblemKind::DelayedFilling, "delayed_filling", kSeverityWarning, "QuorateDelayedFilling",
     "From 75%, the largest publishers' are refused. Find them with `quoratectl delayed list` and "
     "cancel what is not needed, or raise mqtt.max_delayed_messages or the budgets for queues."},
    {ProblemKind::DelayedOverdue, "delayed_overdue", kSeverityWarning, "QuorateDelayedOverdue",
     "`quoratectl delayed list` shows the topics. Make room in a full queue that takes them, speed "
     "up their subscribers, or raise mqtt.delayed_rate."},
    {ProblemKind::DelayedDenied, "delayed_denied", kSeverityWarning, "QuorateDelayedDenied",
     "They are dropped after auth.suspend_for. `quoratectl delayed list` shows them first. Let "
     "their publishers publish these topics again, or cancel them."},
    {ProblemKind::TenantRefused, "tenant_refused", kSeverityWarning, "QuorateTenantRefused",
     "`quoratectl tenant show {0}` has its use and its quotas. Raise the quota with tenant set, or "
     "remove what the tenant does not need."},
    {ProblemKind::CommandsExpired, "commands_expired", kSeverityWarning, "QuorateCommandsFail",
     "Their devices did not take them in time, and their receipts name them. Bring the devices "
     "back and send the commands again, or give commands a longer expiry."},
    {ProblemKind::CommandsDropped, "commands_dropped", kSeverityWarning, "QuorateCommandsFail",
     "Their receipts give the reasons, such as an ended session, a full queue or a refusal by the "
     "device. Remove the cause, and send the commands again."},
    {ProblemKind::DelayedRefused, "delayed_refused", kSeverityWarning, "QuorateDelayedRefused",
     "The log of {0} names the clients. Correct their delays (event=delayed_message_invalid), or "
     "raise the limit that it names (event=delayed_messages_full)."},
    {ProblemKind::OfflineSessionsQueueing, "offline_sessions_queueing", kSeverityWarning,
     "QuorateSessionsAbandoned",
     "`quoratectl queue list --away` lists the queues. `quoratectl session delete --away-for {0} "
     "--dry-run` shows all sessions that have been offline as long; narrow it with --client, and "
     "use --yes to delete them. mqtt.session_expiry_max prevents this."},
    {ProblemKind::LoginsFail, "logins_fail", kSeverityWarning, "QuorateLoginsFail",
     "The log of {0} gives the addresses and user names (event=authentication_refused). Update "
     "the devices' credentials, or block the source."},
    {ProblemKind::LoginsBlocked, "logins_blocked", kSeverityWarning, "QuorateLoginsBlocked",
     "The log of {0} gives the cause. Check the last change of users, passwords and certificates, "
     "and the node's limits."},
    {ProblemKind::ListenerFull, "listener_full", kSeverityWarning, "QuorateListenerFull",
     "Raise the listener's max_connections and run `quoratectl config reload`, or add nodes. "
     "`quoratectl listener list` counts the refused connections."},
    {ProblemKind::OutOfDescriptors, "out_of_descriptors", kSeverityCritical,
     "QuorateFileDescriptors",
     "Raise the open-file limit of {0} (LimitNOFILE with systemd), or add nodes. It accepts "
     "connections again as soon as others close."},
    {ProblemKind::AuthHookFailing, "auth_hook_failing", kSeverityCritical, "QuorateAuthHookFailing",
     "Repair the service that auth.hook names, or the way to it. The log of {0} has the error."},
    {ProblemKind::AclRemoved, "acl_removed", kSeverityWarning, "QuorateAclRemoved",
     "Add an ACL list. To keep all topics open, give it the rule allow: all."},
    {ProblemKind::AclTrustsClientIds, "acl_trusts_client_ids", kSeverityCritical,
     "QuorateAclTrustsClientIds",
     "Put the list again with the user name in place of the client ID, or bind the IDs to users "
     "with auth.client_ids. If clients may act for one another, set auth.client_ids: any."},
    {ProblemKind::RuleTenantUnknown, "rule_tenant_unknown", kSeverityWarning,
     "QuorateClientsDenied",
     "Such a rule matches nobody. Correct the name, remove the rule, or create the tenant; "
     "`quoratectl tenant list` shows those that exist."},
    {ProblemKind::CrlEnds, "crl_ends", kSeverityWarning, "QuorateCrlEnds",
     "Replace the file in tls.crl with a new list. The node reads it by itself."},
    {ProblemKind::CrlExpired, "crl_expired", kSeverityCritical, "QuorateCrlExpired",
     "Replace the file in tls.crl with a new list now. The node reads it by itself."},
    {ProblemKind::PublishesSlow, "publishes_slow", kSeverityWarning, "QuorateAcksSlow",
     "Check the load, the disks (quorate_raft_fsync_seconds) and the network of all nodes."},
    {ProblemKind::FollowersStalled, "followers_stalled", kSeverityWarning,
     "QuorateFollowersStalled",
     "`quoratectl cluster health` names the node. Check its log, disk and network, and restart no "
     "other node meanwhile."},
    {ProblemKind::DiskSlow, "disk_slow", kSeverityWarning, "QuorateDiskSlowerThanPeers",
     "Check or replace the disk of {0}, and restart no other node meanwhile. Its leaders return "
     "when it recovers."},
    {ProblemKind::StorageDamaged, "storage_damaged", kSeverityCritical, "QuorateStorageDamaged",
     "With three nodes or more, {0} repairs itself once its shards are safe without it, so bring "
     "back any node that it waits for. Otherwise follow docs/disaster-recovery.md. Check the "
     "disk."},
    {ProblemKind::MemoryHigh, "memory_high", kSeverityWarning, "QuorateMemoryHigh",
     "At 70%, {0} pauses publishers. Give it more memory, or add nodes."},
    {ProblemKind::ConnectionsHigh, "connections_high", kSeverityWarning, "QuorateConnectionLimit",
     "Raise that limit, or add nodes. `quoratectl listener list` shows each listener."},
    {ProblemKind::LimitNear, "limit_near", kSeverityWarning, "QuorateLimitReached",
     "Delete what is not needed, or raise the limit on all nodes. It is set by {0}."},
    {ProblemKind::LimitReached, "limit_reached", kSeverityWarning, "QuorateLimitReached",
     "Delete what is not needed, or raise the limit on all nodes. It is set by {0}."},
    {ProblemKind::TenantQuotaNear, "tenant_quota_near", kSeverityWarning, "QuorateTenantNearQuota",
     "`quoratectl tenant show {0}` has its use and its quotas. Raise the quota with tenant set if "
     "the growth is expected."},
    {ProblemKind::TenantQuotaReached, "tenant_quota_reached", kSeverityWarning,
     "QuorateTenantNearQuota",
     "Other tenants are not affected. `quoratectl tenant show {0}` has its use and its quotas."},
    {ProblemKind::TenantPrefixLiteral, "tenant_prefix_literal", kSeverityWarning,
     "QuorateClientsDenied",
     "All clients of {0} share these topics. A prefix cannot change, so move them to a new tenant, "
     "and separate them there with ACL rules."},
    {ProblemKind::ClientsDenied, "clients_denied", kSeverityWarning, "QuorateClientsDenied",
     "Correct the rules or the client; `quoratectl top --once` shows which rule denies it. The "
     "problem ends 5 minutes after the last denial."},
    {ProblemKind::ConnectorStopped, "connector_stopped", kSeverityCritical,
     "QuorateConnectorNotRunning",
     "Start or undrain a node that may run it. `quoratectl connector show {0}` lists these nodes."},
    {ProblemKind::ConnectorQuarantined, "connector_quarantined", kSeverityCritical,
     "QuorateConnectorQuarantined",
     "Its queue goes on filling. Remove the cause, then run `quoratectl connector resume {0}` or "
     "unset node.hold_connectors."},
    {ProblemKind::ConnectorRetrying, "connector_retrying", kSeverityWarning,
     "QuorateConnectorRetrying",
     "Check the remote system and the credentials with `quoratectl connector test {0}`."},
    {ProblemKind::GatewayPointsBad, "gateway_points_bad", kSeverityWarning,
     "QuorateGatewayPointsBad",
     "`quoratectl connector test {0}` names the points and the causes. Correct their addresses, or "
     "repair the device."},
    {ProblemKind::GatewayLate, "gateway_late", kSeverityWarning, "QuorateGatewayLate",
     "Raise `every`, poll fewer points, or set max_gap for Modbus. `quoratectl connector show {0}` "
     "counts the late cycles."},
    {ProblemKind::ConnectorSaturated, "connector_saturated", kSeverityWarning,
     "QuorateConnectorSaturated",
     "Use more partitions, which send different topics in parallel. Their number cannot change, "
     "so put a copy of `quoratectl connector show {0} --definition` with another name and a "
     "higher `partitions` (up to 64). Then let {0} drain as the runbook describes, and remove it."},
    {ProblemKind::ConnectorWithdrawn, "connector_withdrawn", kSeverityWarning,
     "QuorateConnectorBehind",
     "Its queue goes on filling. Define it again to deliver the messages, or remove it; "
     "`quoratectl connector remove {0} --dry-run` counts what that discards."},
    {ProblemKind::ConnectorBehind, "connector_behind", kSeverityWarning, "QuorateConnectorBehind",
     "`quoratectl connector show {0}` gives its state. Resume it if it is paused; if it is "
     "running, raise its batch size or speed up the remote system."},
    {ProblemKind::ConnectorQueueFilling, "connector_queue_filling", kSeverityWarning,
     "QuorateConnectorQueueFilling",
     "`quoratectl connector show {0}` gives its state. Repair the cause, or raise queue.bytes or "
     "queue.messages in its definition. By default, a full queue refuses its publishers."},
    {ProblemKind::ConnectorQueueFull, "connector_queue_full", kSeverityCritical, "QuorateQueueFull",
     "Its publishers are refused. `quoratectl connector show {0}` gives its state. Repair the "
     "cause, or raise queue.bytes or queue.messages in its definition."},
    {ProblemKind::ConnectorDeadLettersFilling, "connector_dead_letters_filling", kSeverityWarning,
     "QuorateQueueFilling",
     "`quoratectl connector dead-letters list {0}` gives the causes. Redrive or purge them. Once "
     "they are full, the connector refuses publishers or stops delivering."},
    {ProblemKind::ConnectorDeadLettersFull, "connector_dead_letters_full", kSeverityCritical,
     "QuorateQueueFull",
     "The connector refuses publishers or stops delivering. "
     "`quoratectl connector dead-letters list {0}` gives the causes. Purge them, or raise "
     "dead_letter_queue in its definition. A redrive needs room in its queue."},
    {ProblemKind::ConnectorKeepsOldPolicy, "connector_keeps_old_policy", kSeverityCritical,
     "QuorateQueueKeepsOldPolicy",
     "Choose a policy: print the definition with `quoratectl connector show {0} --definition`, add "
     "`full: reject` or `full: drop_oldest` below `queue`, and store it with connector put or "
     "apply. With reject it refuses publishers when it is full, and loses nothing."},
});

constexpr bool problem_rows_follow_enum() {
    std::size_t index = 0;
    return std::ranges::all_of(kProblemRows, [&index](const ProblemRow& row) {
        return static_cast<std::size_t>(row.kind) == index++;
    });
}
static_assert(problem_rows_follow_enum());
static_assert(kProblemRows.back().kind == ProblemKind::ConnectorKeepsOldPolicy);

const ProblemRow& problem_row(ProblemKind kind) {
    return kProblemRows.at(static_cast<std::size_t>(kind));
}

}  // namespace

void describe_problem(ProblemKind kind, std::string text, std::string_view subject,
                      v1::Problem& out) {
    const ProblemRow& row = problem_row(kind);
    out.set_code(row.code);
    out.set_severity(row.severity);
    out.set_text(std::move(text));
    out.set_advice(fmt::format(fmt::runtime(row.advice), subject));
    out.set_runbook(row.runbook);
}

void advise_on_departure(v1::Problem& problem) {
    problem.set_advice(
        "Nothing needs to be done: the other nodes rebuild its replicas, and it then leaves the "
        "cluster. `quoratectl raft groups` shows the progress.");
}

void advise_on_shutdown(v1::Problem& problem) {
    problem.set_advice("Nothing needs to be done if the node is meant to stop or restart.");
}

void advise_without_quorum(v1::Problem& problem) {
    // The beginnings of the commands that read or change replicated state.
    constexpr std::array kNeedQuorum{"`quoratectl queue ",     "`quoratectl session ",
                                     "`quoratectl connector ", "`quoratectl node undrain ",
                                     "`quoratectl command ",   "`quoratectl delayed "};
    const auto advised = [&](const char* command) {
        return problem.advice().find(command) != std::string::npos;
    };
    if (is_kind(problem, ProblemKind::NodeDown)) {
        problem.set_advice(
            "Start the node again with its data directory; its log says why it stopped. Without a "
            "quorum, it can be neither replaced nor removed.");
    } else if (is_kind(problem, ProblemKind::DiskFilling) ||
               is_kind(problem, ProblemKind::DiskFull)) {
        problem.set_advice("Add disk space. Without a quorum, queues cannot be purged.");
    } else if (std::ranges::any_of(kNeedQuorum, advised)) {
        problem.set_advice("Restore the quorum first.");
    }
}

void advise_on_stopped_writes(v1::Problem& problem) {
    problem.set_advice(
        "The node has stopped writing, so it cannot purge queues. Add disk space, remove other "
        "programs' files, or raise storage.disk_stop if it is set. It resumes by itself.");
    problem.set_runbook("QuorateAppendsRefused");
}

void advise_on_replacing(v1::Problem& problem) {
    problem.set_advice(
        "It becomes ready when the lost replicas are rebuilt, which needs the other nodes to be "
        "healthy. Until then, restart or replace no other node. `quoratectl raft groups` shows the "
        "progress.");
}

void advise_on_return(v1::Problem& problem, std::string_view name) {
    problem.set_advice(fmt::format(
        "Start {0} with its newer data directory. If that is lost, wait until all other nodes run, "
        "move the older directory of {0} aside, and start it with an empty one.",
        name));
}

bool is_kind(const v1::Problem& problem, ProblemKind kind) {
    return problem.code() == problem_row(kind).code;
}

bool is_about_cluster(const v1::Problem& problem) {
    const auto row = std::ranges::find_if(
        kProblemRows, [&problem](const ProblemRow& each) { return problem.code() == each.code; });
    return row != kProblemRows.end() && row->kind >= ProblemKind::QueueJobsExpired &&
           row->kind <= ProblemKind::TenantRefused;
}

std::string count_text(uint64_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

}  // namespace quorate::broker
