#include <algorithm>
#include <atomic>
#include <string>
#include <vector>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/diagnostics.grpc.pb.h>
#include <quorate/v1/nodes.pb.h>

#include "broker/admin/admin_server.h"
#include "broker/admin/overview/cluster_overview.h"
#include "broker/admin/overview/node_problems.h"
#include "broker/admin/overview/problems.h"
#include "broker/admin/overview/recent_answers.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/admin_types/quotes.h"
#include "broker/frontend/denied_clients.h"
#include "broker/inspect/requests.h"
#include "tests/unit/admin/fake_target.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace overview_test {

using namespace std::chrono_literals;
using Codes = std::vector<std::string>;

template <typename Message>
Codes codes_of(const Message& message) {
    Codes out;
    for (const v1::Problem& problem : message.problems())
        out.push_back(problem.code());
    return out;
}

// Nodes n1 to nN, each a voter of `meta` and of one shard; n1 leads and answers.
struct Scene {
    explicit Scene(uint32_t count) : parts(count) {
        input.summary.self = NodeId(1);
        input.summary.groups.resize(2);
        input.summary.groups[0].name = "meta";
        input.summary.groups[1].name = "shard-0";
        input.summary.groups[1].group = GroupId(2);
        for (uint32_t id = 1; id <= count; ++id) {
            cluster::NodeSummary& node = input.summary.nodes.emplace_back();
            node.node = NodeId(id);
            node.name = std::string("n").append(std::to_string(id));
            node.running = Incarnation(id);
            parts[id - 1].mutable_node()->set_version("1.0.0");
            parts[id - 1].mutable_figures()->set_queued(id);
            for (cluster::GroupSummary& group : input.summary.groups) {
                group.leader = NodeId(1);
                group.voters.push_back(node.node);
                group.voters_wanted = group.voters_running = count;
            }
        }
    }

    cluster::NodeSummary& node(uint32_t id) { return input.summary.nodes[id - 1]; }
    void stop(uint32_t id, bool unreachable = false) {
        node(id).running = Incarnation();
        node(id).unreachable = unreachable;
        for (cluster::GroupSummary& group : input.summary.groups)
            --group.voters_running;
    }
    // Answers that `input` already has take the place of the parts.
    [[nodiscard]] v1::OverviewReply reply() const {
        OverviewInput asked = input;
        for (uint32_t id = 1; id <= parts.size(); ++id)
            if (!input.answers.missing.contains(NodeId(id)))
                asked.answers.parts[NodeId(id)] = parts[id - 1];
        v1::OverviewReply out;
        make_overview(asked, out);
        return out;
    }

    OverviewInput input;
    std::vector<v1::OverviewPart> parts;
};

NodeCondition sound_node() {
    NodeCondition out;
    out.node = 2;
    out.name = "n2";
    out.disk_bytes = 100;
    out.disk_used_bytes = 80;
    out.follower_lag = 100'000;
    out.budgets = {{"disk", 80, 100}, {"memory", 5, 0}};
    out.certificates = {{"admin", std::chrono::days(14)}};
    out.recent.failed_logins = 49;
    return out;
}

template <typename Change>
std::string problem_after(Change change) {
    NodeCondition condition = sound_node();
    change(condition);
    v1::OverviewPart part;
    add_node_problems(condition, part);
    REQUIRE(part.problems_size() == 1);
    CHECK(part.problems(0).node() == 2);
    return part.problems(0).code() + ": " + part.problems(0).text();
}

TEST_CASE("an error keeps the far side's code and loses what it quotes", "[admin]") {
    using Case = std::pair<const char*, const char*>;
    for (const auto& [error, kept] :
         {Case{"HTTP status 500: hush", "HTTP status 500"},
          Case{"a message was rejected: JSON path error near 'hush'", "was rejected"},
          Case{"invalid input syntax: hush (SQLSTATE 22P02); COPY t: hush", "SQLSTATE 22P02"},
          Case{"hush (SQLSTATE 42501); PL/pgSQL function f()", "SQLSTATE 42501"},
          Case{"no space left (SQLSTATE 53100); COPY t: hush", "no space left"},
          Case{"it sent 0x99 (Payload format invalid): hush", "Payload format invalid"},
          Case{"cannot connect: Connection refused", "Connection refused"}}) {
        INFO(error);
        CHECK(error_without_quotes(error).find(kept) != std::string::npos);
        CHECK((error_without_quotes(error) + cause_without_quotes(error)).find("hush") ==
              std::string::npos);
    }
}

TEST_CASE("the others carry a failed node's load only if its share fits into each") {
    Scene scene(3);
    const auto report = [&scene](std::size_t node, uint64_t used) {
        scene.parts[node].clear_usage();
        v1::LimitUse& row = *scene.parts[node].add_usage();
        row.set_resource("connections");
        row.set_used(used);
        row.set_moves(used);
        row.set_limit(100);
    };
    report(0, 60);
    report(1, 70);
    CHECK(scene.reply().failover().text().ends_with("n3 did not answer."));
    CHECK(scene.reply().usage(8).state() == "unknown");
    report(2, 0);
    CHECK(scene.reply().failover().verdict() == "yes");
    report(1, 90);
    CHECK(scene.reply().failover().text().ends_with(
        "if n1 failed, n2 would be at about 120% of its connection limit."));
    CHECK(codes_of(scene.reply()) == Codes{"connections_high"});
    describe_problem(ProblemKind::ListenerFull, "", "", *scene.parts[1].add_problems());
    scene.parts[1].mutable_problems(0)->set_node(2);
    CHECK(codes_of(scene.reply()) == Codes{"listener_full"});
    scene.input.answers.lose(NodeId(3), {ErrorCode::Unavailable, "late"});
    CHECK(scene.reply().failover().text().ends_with("n3 did not answer."));
    scene.stop(3);
    CHECK(scene.reply().failover().verdict() == "no");
}

TEST_CASE("a denied client is listed until it is quiet, and the oldest makes room") {
    DeniedClients denied;
    Denials last;
    last.at = 1h;
    CHECK(denied.add("a", "", {}, false, last));
    CHECK_FALSE(denied.add("a", "", {}, false, last));
    CHECK(denied.recent(1h + 299s).at(0).denials.publishes == 2);
    CHECK(denied.recent(last.at += 5min).empty());
    CHECK(denied.add("a", "", {}, false, last));
    CHECK(denied.recent(last.at).at(0).denials.publishes == 1);
    for (std::size_t i = 0; i < DeniedClients::kClientsMax; ++i)
        denied.add(std::to_string(i), "", {}, true, last);
    CHECK_FALSE(denied.find("a"));
}

TEST_CASE("logins are blocked when many fail and none succeeds, whatever the cause") {
    OutcomeWatch watch;
    OutcomeWatch::Totals totals;
    std::chrono::seconds now = 1000s;
    const auto blocked_after = [&](int seconds, uint64_t attempts, uint64_t accepted) {
        for (int i = 0; i < seconds; ++i) {
            totals.attempts += attempts;
            totals.accepted += accepted;
            watch.record(now += 1s, totals);
        }
        return watch.outcomes().blocked_logins > 0;
    };
    CHECK_FALSE(blocked_after(60, 100, 1));
    CHECK(blocked_after(3, 10, 0));
    CHECK_FALSE(blocked_after(1, 1, 1));
    CHECK(blocked_after(15, 1, 0));
    CHECK_FALSE(blocked_after(35, 0, 0));
    totals.connected = 100;
    CHECK_FALSE(blocked_after(60, 1, 0));
}

TEST_CASE("publishes are slow when they take ten times as long as usual, and not for a moment") {
    OutcomeWatch watch;
    OutcomeWatch::Totals totals;
    std::chrono::seconds now = 1000s;
    const auto slow_after = [&](int seconds, std::chrono::nanoseconds each) {
        const auto bucket =
            std::ranges::lower_bound(kSecondsBounds, static_cast<uint64_t>(each.count())) -
            kSecondsBounds.begin();
        for (int i = 0; i < seconds; ++i) {
            totals.acks.at(static_cast<std::size_t>(bucket)) += 10;
            watch.record(now += 1s, totals);
        }
        return watch.outcomes().slow_ack_ms > 0;
    };
    const std::chrono::milliseconds usual(GENERATE(2, 3, 6, 11, 26, 100));
    CHECK_FALSE(slow_after(60, usual));
    CHECK_FALSE(slow_after(8, 10 * usual));
    CHECK(slow_after(17, 10 * usual));
    CHECK(slow_after(600, 10 * usual));
    CHECK_FALSE(slow_after(8, usual));
}

TEST_CASE("overview: top topics are added up over the nodes, and chance is left out") {
    Scene scene(3);
    const auto add_topic = [&](std::size_t node, const std::string& name, double rate,
                               double error) {
        v1::TopTopic& added = *scene.parts[node].mutable_top()->add_topics();
        added.set_topic(name);
        added.set_rate(rate);
        added.set_rate_error(error);
    };
    add_topic(0, "local", 50, 0);
    add_topic(0, "spread", 30, 3);
    add_topic(1, "spread", 30, 4);
    add_topic(1, "chance", 100, 50);
    for (uint32_t at = 0; at < 14; ++at) {
        v1::TopPart& top = *scene.parts[at % 2].mutable_top();
        top.add_publishers()->set_rate(at);
        top.set_complete(true);
    }
    const v1::OverviewReply reply = scene.reply();
    REQUIRE(reply.top_topics_size() == 2);
    CHECK(reply.top_topics(0).topic() == "spread");
    CHECK(reply.top_topics(0).rate() == 60);
    CHECK(reply.top_topics(0).rate_error() == 5);
    REQUIRE(reply.top_publishers_size() == 10);
    CHECK(reply.top_publishers(0).rate() == 13);
    CHECK(reply.top_publishers(0).node() == 2);
    // The answer of n3 has no such lists.
    REQUIRE(reply.top_missing_size() == 1);
    CHECK(reply.top_missing(0) == 3);
    CHECK_FALSE(reply.partial());
}

TEST_CASE("a healthy cluster has no problem, and its figures add up", "[overview]") {
    const v1::OverviewReply reply = Scene(3).reply();
    CHECK(reply.status() == "ok");
    CHECK(reply.summary() == "All 3 nodes are healthy.");
    CHECK(reply.failures_tolerated() == 1);
    CHECK(reply.queued() == 6);
    CHECK_FALSE(reply.partial());
    CHECK(codes_of(reply).empty());
    CHECK(Scene(1).reply().summary() == "The node is healthy.");
    CHECK(Scene(1).reply().failures_tolerated() == 0);
}

TEST_CASE("a late report of details is bridged for a while, and then a problem", "[overview]") {
    RecentAnswers<std::string> recent;
    const std::chrono::steady_clock::time_point start;
    const auto late = [&](std::chrono::seconds after) {
        Answers<std::string> none;
        none.lose(NodeId(2), {ErrorCode::Unavailable, "late"});
        return recent.complete(none, start + after);
    };
    CHECK(late(0s).parts.empty());
    CHECK(recent.complete({{}, {{NodeId(2), "retrying"}}}, start).parts.size() == 1);
    CHECK(late(14s).parts.at(NodeId(2)) == "retrying");
    CHECK(late(14s).missing.empty());
    CHECK(late(15s).parts.empty());

    Scene scene(3);
    scene.input.without_details.insert(NodeId(2));
    CHECK(scene.reply().status() == "warning");
    CHECK(codes_of(scene.reply()) == Codes{"node_unresponsive"});
}

TEST_CASE("a dead node is named, and the sentence says what may still fail", "[overview]") {
    Scene three(3);
    three.stop(2);
    three.parts[0].add_problems()->set_code("followers_behind");
    const v1::OverviewReply reply = three.reply();
    CHECK(reply.status() == "warning");
    CHECK(reply.summary() ==
          "n2 is down; the cluster still serves clients, but cannot lose another node.");
    CHECK(codes_of(reply) == Codes{"node_down", "groups_under_replicated"});
    CHECK(reply.partial());
    CHECK(reply.queued() == 4);
    REQUIRE(reply.missing_size() == 1);
    CHECK(reply.missing(0).why() == "n2 is not running");
    CHECK_FALSE(reply.nodes(1).answered());

    Scene five(5);
    five.stop(5);
    CHECK(five.reply().summary() ==
          "n5 is down; the cluster still serves clients and can lose 1 more node.");
    five.node(5).state = cluster::NodeState::Gone;
    CHECK(five.reply().nodes_size() == 4);
    CHECK(five.reply().missing_size() == 0);
}

TEST_CASE("a lost quorum is critical and comes first", "[overview]") {
    Scene scene(3);
    scene.stop(2);
    scene.stop(3, true);
    scene.input.summary.stale = true;
    scene.parts[0].mutable_node()->set_not_ready("no quorum");
    const v1::OverviewReply reply = scene.reply();
    CHECK(reply.status() == "critical");
    CHECK(reply.summary() ==
          "n2 is down and n3 is unreachable; n1 has no quorum and cannot store messages.");
    CHECK(codes_of(reply) == Codes{"no_quorum", "node_down", "node_unreachable"});
    CHECK(reply.failures_tolerated() == 0);
}

TEST_CASE("the advice names no command that the situation rules out", "[overview]") {
    const auto advises = [](const Scene& scene, const char* words) {
        const v1::OverviewReply reply = scene.reply();
        return std::ranges::any_of(reply.problems(), [&](const v1::Problem& problem) {
            return problem.advice().find(words) != std::string::npos;
        });
    };
    Scene scene(3);
    scene.stop(3);
    CHECK_FALSE(advises(scene, "node remove"));
    CHECK(advises(scene, "empty data directory"));

    Scene replaced = scene;
    replaced.node(3).state = cluster::NodeState::Leaving;
    CHECK(advises(replaced, "node undrain n3"));
    replaced.node(3).replaced_by = NodeId(4);
    CHECK_FALSE(advises(replaced, "node undrain"));
    CHECK_FALSE(advises(replaced, "Start "));

    scene.node(1).state = cluster::NodeState::Draining;
    describe_problem(ProblemKind::QueueBudgetHigh, "Full.", "n1", *scene.parts[0].add_problems());
    CHECK(advises(scene, "quoratectl queue list"));
    scene.stop(2);
    for (const char* words : {"empty data directory", "node undrain", "quoratectl queue"})
        CHECK_FALSE(advises(scene, words));
    CHECK(advises(scene, "docs/disaster-recovery.md"));
}

TEST_CASE("a shard without a leader makes the figures partial", "[overview]") {
    Scene scene(3);
    scene.input.summary.groups[1].leader = NodeId();
    scene.input.summary.leaderless = 1;
    CHECK(scene.reply().summary() == "1 of 2 Raft groups has no leader.");
    CHECK(scene.reply().partial());
}

TEST_CASE("the service finds stopped replicas, and gives up on a silent node", "[overview]") {
    Scene scene(5);
    scene.parts[2].add_problems()->set_code("replica_stopped");
    std::atomic<int> asked_for_replicas = 0;
    FakeTarget fake;
    fake.cluster_summary = scene.input.summary;
    fake.nodes.ask = [&](NodeId node, const std::string& bytes, const cluster::BrokerReply& to) {
        if (node == NodeId(5)) return;
        if (bytes == cluster::encode_request<requests::ReportOverview>({}))
            return to(scene.parts[node.value() - 1].SerializeAsString());
        ++asked_for_replicas;
        v1::ReplicaListReply list;
        list.add_replicas()->set_group_id(2);
        list.mutable_replicas(0)->set_role("stopped");
        list.mutable_replicas(0)->set_node(node.value());
        to(list.SerializeAsString());
    };
    LogOptions quiet;
    quiet.level = LogLevel::Error;
    const auto logger = Logger::open(quiet);
    REQUIRE(logger.ok());
    AdminOptions options;
    options.listen = "127.0.0.1:0";
    const auto server = AdminServer::open(options, fake.target(), Log(**logger, "admin"));
    REQUIRE(server.ok());

    const auto stub = v1::Overview::NewStub(grpc::CreateChannel(
        "127.0.0.1:" + std::to_string((*server)->port()), grpc::InsecureChannelCredentials()));
    grpc::ClientContext context;
    v1::OverviewReply reply;
    REQUIRE(stub->ClusterOverview(&context, {}, &reply).ok());
    CHECK(asked_for_replicas == 1);
    CHECK(reply.failures_tolerated() == 1);
    REQUIRE(reply.missing_size() == 1);
    CHECK(reply.missing(0).node() == 5);
}

TEST_CASE("refusing, silent and garbling nodes are missing, but not down", "[overview]") {
    Scene scene(5);
    scene.input.answers.lose(NodeId(2), {ErrorCode::InvalidArgument, "invalid request"});
    scene.input.answers.lose(NodeId(3), {ErrorCode::Unavailable, "the request timed out"});
    scene.input.answers.lose(NodeId(4),
                             cluster::decode_reply<v1::OverviewPart>(std::string("\xff")).error());
    scene.parts[4].mutable_node()->set_version("1.1.0");
    const v1::OverviewReply reply = scene.reply();
    CHECK(codes_of(reply) ==
          Codes{"node_unresponsive", "node_unresponsive", "node_unresponsive", "versions_differ"});
    CHECK(reply.summary() == "n2 did not answer: invalid request (and 3 more problems).");
    CHECK(reply.missing_size() == 3);
    CHECK(reply.partial());
    CHECK(reply.failures_tolerated() == 2);
}

TEST_CASE("a drain is listed without an alarm, unlike a node that is not ready", "[overview]") {
    Scene scene(3);
    scene.node(2).state = cluster::NodeState::Draining;
    scene.parts[1].mutable_node()->set_not_ready("draining, as requested by an operator");
    CHECK(scene.reply().status() == "ok");
    CHECK(scene.reply().summary() ==
          "All 3 nodes are healthy; n2 is drained and takes no clients.");
    scene.parts[2].mutable_node()->set_not_ready("the disk is full");
    CHECK(scene.reply().status() == "warning");
    CHECK(codes_of(scene.reply()) == Codes{"node_not_ready", "node_draining"});
    scene.parts[0].mutable_node()->set_not_ready("the disk is full");
    CHECK(scene.reply().status() == "critical");
}

TEST_CASE("a listener that takes no connections is a problem", "[overview]") {
    CHECK(problem_after([](NodeCondition& node) { node.out_of_descriptors = true; }) ==
          "out_of_descriptors: n2 is out of file descriptors and accepts no connections.");
    CHECK(problem_after([](NodeCondition& node) { node.full_listeners = {"tcp://*:1883"}; }) ==
          "listener_full: The listener tcp://*:1883 of n2 is at max_connections and closes new "
          "ones.");
}

TEST_CASE("a node that runs with the directory that was replaced is not called down",
          "[overview]") {
    Scene scene(4);
    scene.node(4).name = "n2";
    scene.stop(4);
    scene.node(2).replaced_by = NodeId(4);
    scene.node(2).state = cluster::NodeState::Leaving;
    const v1::OverviewReply reply = scene.reply();
    CHECK(reply.summary().starts_with("The node that replaced n2 is down;"));
    CHECK(reply.problems(0).text().find("runs with its older directory") != std::string::npos);
    CHECK(reply.problems(0).advice().starts_with("Start n2 with its newer data directory."));
}

TEST_CASE("a replacement that still copies asks to leave the other nodes alone", "[overview]") {
    Scene scene(3);
    scene.parts[2].mutable_node()->set_not_ready("replacing a lost node: still copying shard-0");
    CHECK(scene.reply().problems(0).advice().find("replace no other node") != std::string::npos);
}

TEST_CASE("the list of problems is bounded and keeps the worst", "[overview]") {
    Scene scene(3);
    for (int count = 0; count < 2 * kOverviewProblemsMax; ++count)
        scene.parts[0].add_problems()->set_severity("warning");
    scene.parts[2].add_problems()->set_severity("critical");
    const v1::OverviewReply reply = scene.reply();
    CHECK(reply.problems_size() == kOverviewProblemsMax);
    CHECK(reply.problems(0).severity() == "critical");
}

TEST_CASE("a node reports each of its own problems from its threshold on", "[overview]") {
    v1::OverviewPart part;
    add_node_problems(sound_node(), part);
    CHECK(codes_of(part).empty());
    CHECK(problem_after([](auto& node) { node.disk_used_bytes = 81; }) ==
          "disk_filling: The disk of n2 is 81% full.");
    NodeCondition roomy = sound_node();
    roomy.disk_bytes = uint64_t{1000} << 30U;
    roomy.disk_used_bytes = uint64_t{900} << 30U;
    add_node_problems(roomy, part);
    CHECK(codes_of(part).empty());
    CHECK(problem_after([](auto& node) { node.disk_full = true; }).starts_with("disk_full"));
    CHECK(problem_after([](auto& node) { node.overload_level = 1; }).starts_with("memory_over"));
    CHECK(problem_after([](auto& node) { node.overload_level = 3; }).starts_with("memory_ref"));
    CHECK(problem_after([](auto& node) { node.replicas_stopped = 1; }).starts_with("replica_st"));
    CHECK(problem_after([](auto& node) { ++node.follower_lag; }).starts_with("followers_behind"));
    CHECK(problem_after([](auto& node) { ++node.budgets[0].used; }) ==
          "queue_budget_high: Queues use 81% of the disk budget of n2.");
    CHECK(problem_after([](auto& node) { node.certificates[0].left -= 1s; }) ==
          "certificate_ends: The certificate of n2 for admin expires in 13 days.");
    CHECK(problem_after([](auto& node) { node.certificates[0].left = -1s; }) ==
          "certificate_ends_soon: The certificate of n2 for admin has expired.");
    const auto beside_a_short_one = [](std::chrono::hours left) {
        return problem_after([left](auto& node) {
            node.certificates = {{"short", left, "", 160h}, {"long", 13 * 24h, "", 90 * 24h}};
        });
    };
    CHECK(beside_a_short_one(40h).starts_with("certificate_ends: The certificate of n2 for long"));
    CHECK(beside_a_short_one(39h).starts_with("certificate_ends: The certificate of n2 for short"));
    CHECK(beside_a_short_one(15h).starts_with("certificate_ends_soon"));
    CHECK(problem_after([](auto& node) { node.recent.queue_drops = 1; }) ==
          "messages_dropped: n2 dropped 1 message in the last 5 minutes because a queue was full.");
    CHECK(problem_after([](auto& node) { node.recent.budget_drops = 1; }).starts_with("queue_b"));
    CHECK(problem_after([](auto& node) {
              node.budgets[0] = {"disk", 30, 100, 25min};
          }) ==
          "queue_budget_high: Queues use 30% of the disk budget of n2; at the present growth, the "
          "room lasts about 25 minutes.");
    CHECK(problem_after([](auto& node) { node.recent.lost = 1; }).starts_with("messages_lost"));
    CHECK(
        problem_after([](auto& node) { node.recent.queue_refusals = 2; }) ==
        "publishes_refused: n2 refused 2 messages in the last 5 minutes because a queue was full.");
    CHECK(problem_after([](auto& node) {
              node.recent.budget_refusals = 1;
          }).starts_with("queue_budget_refuses"));
    CHECK(problem_after([](auto& node) { node.recent.unanswered = 1; }).starts_with("publishes"));
    CHECK(problem_after([](auto& node) { node.recent.paced = 1; }).starts_with("publishers"));
    CHECK(problem_after([](auto& node) { node.recent.evictions = 1; }).starts_with("subscrib"));
    CHECK(problem_after([](auto& node) { ++node.recent.failed_logins; }).starts_with("logins"));
}

TEST_CASE("events stop counting after five minutes", "[overview]") {
    RecentEvents events;
    EventCounts totals;
    totals.evictions = 3;
    CHECK(events.recent(totals).evictions == 3);
    events.record(1h, totals);
    totals.evictions = 4;
    events.record(1h + 299s, totals);
    CHECK(events.recent(totals).evictions == 4);
    events.record(1h + 300s, totals);
    CHECK(events.recent(totals).evictions == 1);
    events.record(2h, totals);
    CHECK(events.recent(totals).evictions == 0);
}

TEST_CASE("connectors that are stopped, retrying or behind are problems", "[overview]") {
    v1::ConnectorShowReply view;
    view.mutable_connector()->set_name("history");
    const auto codes_in = [&view](const char* state) {
        view.mutable_connector()->set_state(state);
        v1::OverviewReply reply;
        add_connector_problems(view, reply);
        for (const v1::Problem& problem : reply.problems())
            CHECK(problem.connector() == "history");
        return codes_of(reply);
    };
    for (const char* state : {"running", "paused", "unknown", "starting", "connecting"})
        CHECK(codes_in(state).empty());
    CHECK(codes_in("stopped") == Codes{"connector_stopped"});
    view.mutable_connector()->set_last_error("refused");
    CHECK(codes_in("retrying") == Codes{"connector_retrying"});
    CHECK(codes_in("connecting") == Codes{"connector_retrying"});
    view.mutable_connector()->set_age_seconds(1801);
    CHECK(codes_in("running") == Codes{"connector_behind"});
    CHECK(codes_in("removing").empty());
}

TEST_CASE("a connector that is saturated for a minute is advised more partitions", "[overview]") {
    v1::ConnectorShowReply view;
    view.mutable_connector()->set_name("history");
    view.mutable_connector()->set_state("running");
    view.mutable_connector()->set_partitions(2);
    view.add_partitions();
    v1::OverviewReply reply;
    view.add_partitions()->set_saturated_seconds(59);
    add_connector_problems(view, reply);
    CHECK(reply.problems().empty());
    view.mutable_partitions(1)->set_saturated_seconds(60);
    add_connector_problems(view, reply);
    REQUIRE(codes_of(reply) == Codes{"connector_saturated"});
    CHECK(reply.problems(0).text().find("1 of its 2 partitions") != std::string::npos);
    CHECK(reply.problems(0).advice().find("show history --definition") != std::string::npos);
    reply.Clear();
    view.mutable_connector()->set_gateway(true);
    add_connector_problems(view, reply);
    CHECK(reply.problems().empty());
}

TEST_CASE("uneven clients are listed without an alarm, if it matters", "[overview]") {
    Scene scene(3);
    const auto with_clients = [&scene](const std::array<uint64_t, 3>& clients) {
        for (std::size_t i = 0; i < clients.size(); ++i)
            scene.parts[i].mutable_node()->set_clients(clients.at(i));
        return scene.reply();
    };
    CHECK(with_clients({30, 30, 0}).problems().empty());
    CHECK(with_clients({9000, 6000, 5000}).problems().empty());
    const v1::OverviewReply uneven = with_clients({750, 450, 0});
    CHECK(codes_of(uneven) == Codes{"clients_unbalanced"});
    CHECK(uneven.status() == "ok");
    CHECK(uneven.summary() == "All 3 nodes are healthy; n1 has 750 clients, and n3 has 0.");
    scene.parts[2].mutable_node()->set_not_ready("starting");
    CHECK(codes_of(scene.reply()) == Codes{"node_not_ready"});
}

TEST_CASE("a stored prefix with a placeholder loads, and is a problem", "[overview]") {
    const auto problems_with = [](std::string_view text) {
        const auto stored = mqtt::parse_tenant("#tenant acme", text);
        REQUIRE(stored);
        TenantReport report;
        report.tenants = std::make_shared<const TenantTable>(std::vector{*stored});
        v1::OverviewReply reply;
        add_tenant_problem(report, reply);
        return codes_of(reply);
    };
    CHECK(problems_with("1 active 0 0 0 0 0 0 site/%u/") == Codes{"tenant_prefix_literal"});
    CHECK(problems_with("1 active 0 0 0 0 0 0 site/100%/").empty());
    CHECK(problems_with("2 removed closed 0 0 0 0 0 0 site/%u/").empty());
}

}  // namespace overview_test
}  // namespace quorate::broker
