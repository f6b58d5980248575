// The kinds of problem that the overview reports, each with its code, severity, advice and section
// of docs/runbook.md.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::v1 {
class Problem;
}

namespace quorate::broker {

enum class ProblemKind : uint8_t {
    NoQuorum,
    GroupsLeaderless,
    NodeDown,
    NodeUnreachable,
    NodeUnresponsive,
    NodeNotReady,
    NodeDraining,
    ClientsUnbalanced,
    ViewStale,
    GroupsUnderReplicated,
    ReplicaStopped,
    FollowersBehind,
    VersionsDiffer,
    DiskFilling,
    DiskFull,
    MemoryOverload,
    MemoryRefusesConnects,
    CertificateEnds,
    CertificateEndsSoon,
    CertificateRefused,
    CertificateBreaksLinks,
    MessagesDropped,
    PublishersPaced,
    PublishesUnanswered,
    SubscribersEvicted,
    QueueBudgetHigh,
    QueueBudgetDrops,
    QueueBudgetRefuses,
    PublishesRefused,
    MessagesLost,
    QueueFilling,
    QueueFull,
    QueueDeadLettersFilling,
    QueueDeadLettersFull,
    QueueKeepsOldPolicy,
    QueueJobsExpired,  // From here to TenantRefused, see is_about_cluster().
    QueueFilterDiffers,
    QueueWithoutWorkers,
    QueueBacklogOld,
    QueueDeadLetters,
    CommandsPilingUp,
    DelayedFilling,
    DelayedOverdue,
    DelayedDenied,
    TenantRefused,
    CommandsExpired,
    CommandsDropped,
    DelayedRefused,
    OfflineSessionsQueueing,
    LoginsFail,
    LoginsBlocked,
    ListenerFull,
    OutOfDescriptors,
    AuthHookFailing,
    AclRemoved,
    AclTrustsClientIds,
    RuleTenantUnknown,
    CrlEnds,
    CrlExpired,
    PublishesSlow,
    FollowersStalled,
    DiskSlow,
    StorageDamaged,
    MemoryHigh,
    ConnectionsHigh,
    LimitNear,
    LimitReached,
    TenantQuotaNear,
    TenantQuotaReached,
    TenantPrefixLiteral,
    ClientsDenied,
    ConnectorStopped,
    ConnectorQuarantined,
    ConnectorRetrying,
    GatewayPointsBad,
    GatewayLate,
    ConnectorSaturated,
    ConnectorWithdrawn,
    ConnectorBehind,
    ConnectorQueueFilling,
    ConnectorQueueFull,
    ConnectorDeadLettersFilling,
    ConnectorDeadLettersFull,
    ConnectorKeepsOldPolicy,
};

inline constexpr uint64_t kFillingFreeBytes = uint64_t{20} << 30U;  // with more, no disk is filling
inline constexpr const char* kSeverityWarning = "warning";
inline constexpr const char* kSeverityCritical = "critical";

// `text` is one sentence. `subject` is the node, queue, connector or duration in the advice's
// commands.
void describe_problem(ProblemKind kind, std::string text, std::string_view subject,
                      v1::Problem& out);
// These replace advice that would be refused or useless: for a dead node that is being replaced or
// removed, for a node that drains because it was told to stop, and while a group has no quorum.
void advise_on_departure(v1::Problem& problem);
void advise_on_shutdown(v1::Problem& problem);
void advise_without_quorum(v1::Problem& problem);
// The same for a full disk on which the node has stopped writing, so that it cannot purge.
void advise_on_stopped_writes(v1::Problem& problem);
// The same for a node that still copies what the one before it held, and for one that was replaced
// and runs again while its successor is down.
void advise_on_replacing(v1::Problem& problem);
void advise_on_return(v1::Problem& problem, std::string_view name);
[[nodiscard]] bool is_kind(const v1::Problem& problem, ProblemKind kind);
// Returns whether several nodes may report this problem of one subject, each by its own shards.
[[nodiscard]] bool is_about_cluster(const v1::Problem& problem);

// "1 message", "2 messages"
[[nodiscard]] std::string count_text(uint64_t count, std::string_view noun);

}  // namespace quorate::broker
