// Nodes of two releases ask each other, so what this file pins must never change.
#include "broker/inspect/requests.h"

#include <map>
#include <string>
#include <vector>

#include "proto/base/hex.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using cluster::raw_request;
using cluster::RawRequest;

template <typename Body>
std::string body_name() {
    if constexpr (std::same_as<Body, cluster::Nothing>) {
        return "nothing";
    } else if constexpr (std::same_as<Body, bool>) {
        return "bool";
    } else if constexpr (std::same_as<Body, std::string>) {
        return "string";
    } else {
        return std::string(Body::descriptor()->name());
    }
}

template <typename Request>
void add_request(const std::string& name, std::map<std::string, std::string>& out) {
    const int envelope = std::to_underlying(Request::kEnvelope);
    out[(envelope == 0 ? "" : std::to_string(envelope) + ".") + std::to_string(Request::kField)] =
        name + ": " + body_name<typename Request::Question>() + " -> " +
        body_name<typename Request::Reply>();
}

// By "FIELD" or "ENVELOPE.FIELD".
const std::map<std::string, std::string> kPinnedRequests{
    {"1", "ListClients: ClientPageQuestion -> ClientPage"},
    {"2", "FindSessions: SessionQuestion -> ClientPage"},
    {"3", "Disconnect: string -> ClientPage"},
    {"4", "ExplainTopic: string -> TopicPart"},
    {"5", "TailTrace: TraceQuestion -> TracePart"},
    {"6", "ReportFigures: nothing -> NodeFigures"},
    {"7", "CollectDebugFiles: nothing -> DebugPart"},
    {"9", "ListLoopSubscriptions: ListRequest -> SubscriptionListReply"},
    {"14", "TryRules: RulesTrialQuestion -> RulesTrialPart"},
    {"15", "ReportConnectors: ConnectorStatusQuestion -> ConnectorStatusPart"},
    {"16", "TestConnector: string -> ConnectorTestReply"},
    {"17", "ListTopicLevel: TopicLevelQuestion -> TreePart"},
    {"18", "ReadRetainedValues: RetainedValuesQuestion -> TreePart"},
    {"19", "TailTopics: TopicTailQuestion -> TopicTailPart"},
    {"20", "ReportOverview: nothing -> OverviewPart"},
    {"21", "ReportSamples: HistoryRequest -> HistoryPart"},
    {"22", "SearchClients: ClientSearchQuestion -> ClientSearchPart"},
    {"23", "ListClientEvents: string -> ClientHistoryReply"},
    {"24", "ExplainDelivery: DeliveryExplainRequest -> DeliveryPart"},
    {"25", "SearchTopics: TopicSearchQuestion -> TopicSearchPart"},
    {"26", "SkipConnectorHead: ConnectorSkipQuestion -> nothing"},
    {"27", "BrowseConnector: ConnectorBrowseQuestion -> ConnectorBrowsePart"},
    {"28", "MoveClients: MoveOrder -> MovePart"},
    {"29", "ReportRebalance: bool -> RebalanceReply"},
    {"30", "CheckLogins: LoginsQuestion -> LoginsPart"},
    {"31", "ReportTenantUsage: nothing -> TenantUsagePart"},
    {"32", "SweepTenantLoops: TenantSweepQuestion -> TenantSweepPart"},
    {"33", "ReportUsageChanges: UsageChangesQuestion -> TenantUsagePart"},
    {"160", "BrowseLoopQueue: QueueQuestion -> QueuePart"},
    {"8.2", "ListSessions: ListRequest -> SessionListReply"},
    {"8.3", "ShowSession: string -> Session"},
    {"8.4", "DeleteSession: RemoveRequest -> RemoveReply"},
    {"8.6", "PurgeSessionQueue: RemoveRequest -> RemoveReply"},
    {"8.7", "ListSubscriptions: ListRequest -> SubscriptionListReply"},
    {"8.8", "ListRetained: ListRequest -> RetainedListReply"},
    {"8.9", "ShowRetained: string -> RetainedGetReply"},
    {"8.10", "DeleteRetained: RemoveRequest -> RemoveReply"},
    {"8.12", "DeleteAwaySession: RemoveAwayRequest -> RemoveReply"},
    {"8.13", "ListGroupHomes: ListRequest -> SharedQueueListReply"},
    {"8.14", "HandleDeadLetters: DeadLetterQuestion -> DeadLetterPart"},
    {"8.15", "ListGroupParts: ListRequest -> SharedQueueListReply"},
    {"8.160", "BrowseQueue: QueueQuestion -> QueuePart"},
    {"8.180", "DeleteMatching: RemoveMatchingRequest -> RemoveMatchingReply"},
    {"8.200", "PurgeRecorded: HistoryPurgeQuestion -> RemoveReply"},
    {"8.201", "CountHistoryExcess: HistoryExcessQuestion -> RemoveReply"},
    {"8.202", "PlanRequeue: RequeuePlanQuestion -> RequeuePlan"},
    {"8.203", "RequeueRecorded: RequeueQuestion -> RequeuePart"},
    {"8.204", "SweepTenants: TenantSweepQuestion -> TenantSweepPart"},
    {"8.205", "HandleWaiting: WaitingQuestion -> WaitingPart"},
    {"11.1", "ShowNode: nothing -> NodeShowReply"},
    {"11.2", "ListListeners: nothing -> ListenerListReply"},
    {"11.3", "ListCertificates: nothing -> CertificateListReply"},
    {"11.4", "ReloadCertificates: nothing -> ReloadReply"},
    {"11.5", "ReloadConfig: nothing -> ReloadReply"},
    {"11.6", "ListReplicas: nothing -> ReplicaListReply"},
    {"11.7", "HandOverGroup: HandOverQuestion -> nothing"},
    {"11.8", "ReportImpairment: nothing -> string"},
    {"13.1", "TailLog: TailRequest -> TailReply"},
    {"13.2", "TailAudit: TailRequest -> TailReply"},
    {"13.3", "ListOptions: PickRequest -> OptionListReply"},
    {"13.4", "SetOptions: OptionSetRequest -> OptionSetReply"},
    {"13.5", "SwitchListener: SwitchRequest -> ListenerListReply"},
    {"13.6", "TakeSnapshot: PickRequest -> SnapshotReply"},
    {"13.7", "ListMetrics: PickRequest -> MetricListReply"},
    {"13.8", "ListThreads: PickRequest -> ThreadListReply"},
    {"13.9", "StartTrace: RecordRequest -> TraceTailReply"},
    {"13.10", "StopTrace: RecordRequest -> TraceTailReply"},
    {"13.11", "ScrubFiles: ScrubRequest -> ScrubReply"},
};

TEST_CASE("every request between nodes keeps its number, its question and its reply", "[admin]") {
    std::map<std::string, std::string> declared;
#define QUORATE_ADD_REQUEST(name, ...) add_request<requests::name>(#name, declared);
    QUORATE_REQUESTS(QUORATE_ADD_REQUEST)
#undef QUORATE_ADD_REQUEST
    for (const auto& [number, types] : kPinnedRequests)
        CHECK(declared[number] == types);
    CHECK(declared.size() == kPinnedRequests.size());
}

TEST_CASE("a request has the bytes that the oneofs of release 0.6.0 give it", "[admin]") {
    v1::UsageChangesQuestion since;  // from level 18
    since.set_since(5);
    v1::ListRequest list;
    list.set_limit(7);
    RawRequest first_pages = raw_request<requests::ListRetained>(list, ShardId(2));
    first_pages.envelope = cluster::Envelope::FirstPages;
    const std::vector<std::pair<RawRequest, std::string>> golden{
        {raw_request<requests::ReportOverview>({}), "a00101"},
        {raw_request<requests::ReportRebalance>(false), "e80100"},
        {raw_request<requests::ReportUsageChanges>(since), "8a0209090500000000000000"},
        {raw_request<requests::Disconnect>(""), "1a00"},
        {raw_request<requests::BrowseLoopQueue>({}), "820a00"},
        {raw_request<requests::ListReplicas>({}), "5a023001"},
        {raw_request<requests::ListMetrics>({}), "6a023a00"},
        {raw_request<requests::ShowSession>("c", ShardId(0)), "42031a0163"},
        {raw_request<requests::ListSessions>(list, ShardId(300)), "420708ac0212020807"},
        {raw_request<requests::HandleWaiting>({}, ShardId(1)), "42050801ea0c00"},
        {first_pages, "6206080242020807"},
    };
    for (const auto& [request, hex] : golden) {
        const std::string bytes = request.encode();
        CHECK(encode_hex(bytes) == hex);
        const Result<RawRequest> read = RawRequest::decode(bytes);
        REQUIRE(read.ok());
        CHECK(read->envelope == request.envelope);
        CHECK(read->encode() == bytes);
        for (std::size_t size = 1; size < bytes.size(); ++size)
            CHECK_FALSE(RawRequest::decode(bytes.substr(0, size)).ok());
    }
}

TEST_CASE("a question or a reply of the wrong kind is refused", "[admin]") {
    v1::ListRequest list;
    bool flag = false;
    CHECK_FALSE(cluster::decode_question(RawRequest{.flag = true}, list));
    CHECK_FALSE(cluster::decode_question(RawRequest{.body = "\xff"}, list));
    CHECK_FALSE(cluster::decode_question(RawRequest(), flag));
    CHECK_FALSE(cluster::decode_reply<v1::ClientPage>(std::string("\xff")).ok());
}

}  // namespace
}  // namespace quorate::broker
