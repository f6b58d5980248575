// Every request that a node can ask of another one's broker: its field number, its question, its
// reply and its handler. A row declares the type requests::NAME, which NodeAsker and Leaders take,
// and the handler requests::NAME::answer, without which the server does not link.
//
// Nodes of two releases ask each other, so a row keeps its number and its types for ever. The
// numbers 10 of OfNode, and 1, 5 and 11 of OfShard are taken too, as are those of
// cluster::Envelope. Thread: handlers run on the inspector's, and may wait for loops and workers.
#pragma once

#include <cstdint>
#include <string>

#include <quorate/v1/inspect.pb.h>
#include <quorate/v1/nodes.pb.h>
#include <quorate/v1/queues.pb.h>
#include <quorate/v1/upkeep.pb.h>

#include "cluster/runtime/node_request.h"

// A question that is a string is a client ID or a topic, unless a comment says otherwise.
// clang-format off
#define QUORATE_REQUESTS(ROW)                                                                      \
    /* Clients and their traffic. */                                                               \
    ROW(ListClients, OfNode<1, v1::ClientPageQuestion, v1::ClientPage>)                            \
    ROW(FindSessions, OfNode<2, v1::SessionQuestion, v1::ClientPage>)                              \
    ROW(Disconnect, OfNode<3, std::string, v1::ClientPage>)                                        \
    ROW(ExplainTopic, OfNode<4, std::string, v1::TopicPart>)                                       \
    ROW(TailTrace, OfNode<5, v1::TraceQuestion, v1::TracePart>)                                    \
    ROW(ListLoopSubscriptions, OfNode<9, v1::ListRequest, v1::SubscriptionListReply>)              \
    ROW(BrowseLoopQueue, OfNode<160, v1::QueueQuestion, v1::QueuePart>)                            \
    ROW(TryRules, OfNode<14, v1::RulesTrialQuestion, v1::RulesTrialPart>)                          \
    ROW(SearchClients, OfNode<22, v1::ClientSearchQuestion, v1::ClientSearchPart>)                 \
    ROW(ListClientEvents, OfNode<23, std::string, v1::ClientHistoryReply>)                         \
    ROW(ExplainDelivery, OfNode<24, v1::DeliveryExplainRequest, v1::DeliveryPart>)                 \
    ROW(MoveClients, OfNode<28, v1::MoveOrder, v1::MovePart>)                                      \
    ROW(CheckLogins, OfNode<30, v1::LoginsQuestion, v1::LoginsPart>)                               \
    ROW(SweepTenantLoops, OfNode<32, v1::TenantSweepQuestion, v1::TenantSweepPart>)                \
    /* Topics, of all shards that the node leads. */                                               \
    ROW(ListTopicLevel, OfNode<17, v1::TopicLevelQuestion, v1::TreePart>)                          \
    ROW(ReadRetainedValues, OfNode<18, v1::RetainedValuesQuestion, v1::TreePart>)                  \
    ROW(TailTopics, OfNode<19, v1::TopicTailQuestion, v1::TopicTailPart>)                          \
    ROW(SearchTopics, OfNode<25, v1::TopicSearchQuestion, v1::TopicSearchPart>)                    \
    /* Connectors. A test takes the text of one definition. */                                     \
    ROW(ReportConnectors, OfNode<15, v1::ConnectorStatusQuestion, v1::ConnectorStatusPart>)        \
    ROW(TestConnector, Deferred<16, std::string, v1::ConnectorTestReply>)                          \
    ROW(SkipConnectorHead, OfNode<26, v1::ConnectorSkipQuestion, Nothing>)                         \
    ROW(BrowseConnector, Deferred<27, v1::ConnectorBrowseQuestion, v1::ConnectorBrowsePart>)       \
    /* The node itself. ReportRebalance first stops the run if its question is true. */            \
    ROW(ReportFigures, OfNode<6, Nothing, v1::NodeFigures>)                                        \
    ROW(CollectDebugFiles, OfNode<7, Nothing, v1::DebugPart>)                                      \
    ROW(ReportOverview, FromCounters<20, Nothing, v1::OverviewPart>)                               \
    ROW(ReportSamples, FromCounters<21, v1::HistoryRequest, v1::HistoryPart>)                      \
    ROW(ReportRebalance, OfNode<29, bool, v1::RebalanceReply>)                                     \
    ROW(ReportTenantUsage, FromCounters<31, Nothing, v1::TenantUsagePart>)                         \
    ROW(ReportUsageChanges, FromCounters<33, v1::UsageChangesQuestion, v1::TenantUsagePart>)       \
    ROW(ShowNode, Own<1, Nothing, v1::NodeShowReply>)                                              \
    ROW(ListListeners, Own<2, Nothing, v1::ListenerListReply>)                                     \
    ROW(ListCertificates, Own<3, Nothing, v1::CertificateListReply>)                               \
    ROW(ReloadCertificates, Own<4, Nothing, v1::ReloadReply>)                                      \
    ROW(ReloadConfig, Own<5, Nothing, v1::ReloadReply>)                                            \
    ROW(ListReplicas, ByNode<cluster::ReplicasRequest>)                                            \
    ROW(HandOverGroup, Own<7, v1::HandOverQuestion, Nothing>)                                      \
    ROW(ReportImpairment, ByNode<cluster::ImpairmentRequest>)                                      \
    ROW(TailLog, Upkeep<1, v1::TailRequest, v1::TailReply>)                                        \
    ROW(TailAudit, Upkeep<2, v1::TailRequest, v1::TailReply>)                                      \
    ROW(ListOptions, Upkeep<3, v1::PickRequest, v1::OptionListReply>)                              \
    ROW(SetOptions, Upkeep<4, v1::OptionSetRequest, v1::OptionSetReply>)                           \
    ROW(SwitchListener, Upkeep<5, v1::SwitchRequest, v1::ListenerListReply>)                       \
    ROW(TakeSnapshot, Upkeep<6, v1::PickRequest, v1::SnapshotReply>)                               \
    ROW(ListMetrics, Upkeep<7, v1::PickRequest, v1::MetricListReply>)                              \
    ROW(ListThreads, Upkeep<8, v1::PickRequest, v1::ThreadListReply>)                              \
    ROW(StartTrace, Upkeep<9, v1::RecordRequest, v1::TraceTailReply>)                              \
    ROW(StopTrace, Upkeep<10, v1::RecordRequest, v1::TraceTailReply>)                              \
    ROW(ScrubFiles, Upkeep<11, v1::ScrubRequest, v1::ScrubReply>)                                  \
    /* A list answers with one page, which may be empty; its places lie within the shard. */       \
    ROW(ListSessions, OfShard<2, v1::ListRequest, v1::SessionListReply>)                           \
    ROW(ShowSession, OfShard<3, std::string, v1::Session>)                                         \
    ROW(DeleteSession, OfShard<4, v1::RemoveRequest, v1::RemoveReply>)                             \
    ROW(PurgeSessionQueue, OfShard<6, v1::RemoveRequest, v1::RemoveReply>)                         \
    ROW(ListSubscriptions, OfShard<7, v1::ListRequest, v1::SubscriptionListReply>)                 \
    ROW(ListRetained, OfShard<8, v1::ListRequest, v1::RetainedListReply>)                          \
    ROW(ShowRetained, OfShard<9, std::string, v1::RetainedGetReply>)                               \
    ROW(DeleteRetained, OfShard<10, v1::RemoveRequest, v1::RemoveReply>)                           \
    ROW(DeleteAwaySession, OfShard<12, v1::RemoveAwayRequest, v1::RemoveReply>)                    \
    ROW(ListGroupHomes, OfShard<13, v1::ListRequest, v1::SharedQueueListReply>)                    \
    ROW(HandleDeadLetters, OfShard<14, v1::DeadLetterQuestion, v1::DeadLetterPart>)                \
    ROW(ListGroupParts, OfShard<15, v1::ListRequest, v1::SharedQueueListReply>)                    \
    ROW(BrowseQueue, OfShard<160, v1::QueueQuestion, v1::QueuePart>)                               \
    ROW(DeleteMatching, OfShard<180, v1::RemoveMatchingRequest, v1::RemoveMatchingReply>)          \
    ROW(PurgeRecorded, OfShard<200, v1::HistoryPurgeQuestion, v1::RemoveReply>)                    \
    ROW(CountHistoryExcess, OfShard<201, v1::HistoryExcessQuestion, v1::RemoveReply>)              \
    ROW(PlanRequeue, OfShard<202, v1::RequeuePlanQuestion, v1::RequeuePlan>)                       \
    ROW(RequeueRecorded, OfShard<203, v1::RequeueQuestion, v1::RequeuePart>)                       \
    ROW(SweepTenants, OfShard<204, v1::TenantSweepQuestion, v1::TenantSweepPart>)                  \
    ROW(HandleWaiting, OfShard<205, v1::WaitingQuestion, v1::WaitingPart>)
// clang-format on

namespace quorate::broker {

struct InspectedNode;
struct InspectedShard;

namespace requests {

using cluster::Envelope;
using cluster::NodeRequest;
using cluster::Nothing;

template <typename Request>
struct ByNode : Request {
    using Handler = Result<typename Request::Reply>(InspectedNode&,
                                                    const typename Request::Question&);
};

// These three differ only in their envelopes, each of which has its own numbers.
template <uint32_t Field, typename Question, typename Reply>
using OfNode = ByNode<NodeRequest<Envelope::None, Field, Question, Reply>>;
template <uint32_t Field, typename Question, typename Reply>
using Own = ByNode<NodeRequest<Envelope::Own, Field, Question, Reply>>;
template <uint32_t Field, typename Question, typename Reply>
using Upkeep = ByNode<NodeRequest<Envelope::Upkeep, Field, Question, Reply>>;

// Has a thread apart from slow requests, which would make the node look unresponsive.
template <uint32_t Field, typename Asked, typename Answered>
struct FromCounters : OfNode<Field, Asked, Answered> {
    static constexpr bool kFromCounters = true;
};

// The handler returns at once, and replies later from any thread. It shares OfNode's numbers.
template <uint32_t Field, typename Asked, typename Answered>
struct Deferred : NodeRequest<Envelope::None, Field, Asked, Answered> {
    static constexpr bool kDeferred = true;
    using Handler = void(InspectedNode&, const Asked&, const cluster::ReplyTo<Answered>&);
};

// For the leader of one shard.
template <uint32_t Field, typename Asked, typename Answered>
struct OfShard : NodeRequest<Envelope::Shard, Field, Asked, Answered> {
    using Handler = Result<Answered>(const InspectedShard&, const Asked&);
};

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are names of types.
#define QUORATE_DECLARE_REQUEST(name, ...) \
    struct name : __VA_ARGS__ {            \
        static Handler answer;             \
    };
// NOLINTEND(bugprone-macro-parentheses)
QUORATE_REQUESTS(QUORATE_DECLARE_REQUEST)
#undef QUORATE_DECLARE_REQUEST

}  // namespace requests
}  // namespace quorate::broker
