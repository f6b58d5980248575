// The lines on the quorum, on Raft changes and on offline sessions, with time as an argument.
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>

#include "broker/inspect/offline_queues.h"
#include "broker/server/quorum_watch.h"
#include "broker/server/raft_summary.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

// Three nodes and one group, as n1 sees them.
struct WatchRig {
    WatchRig() {
        summary.self = NodeId(1);
        for (uint32_t id = 1; id <= 3; ++id) {
            cluster::NodeSummary& node = summary.nodes.emplace_back();
            node.node = NodeId(id);
            node.name = "n" + std::to_string(id);
        }
        cluster::GroupSummary& group = summary.groups.emplace_back();
        group.name = "shard-0";
        group.voters = {NodeId(1), NodeId(2), NodeId(3)};
    }
    // For that many seconds, the first `running` nodes run.
    void pass(int seconds, uint32_t running, uint32_t leader) {
        for (cluster::NodeSummary& node : summary.nodes)
            node.running = Incarnation(node.node.value() <= running ? 1U : 0U);
        summary.groups[0].voters_running = running;
        summary.groups[0].leader = NodeId(leader);
        for (int i = 0; i < seconds; ++i) {
            now += std::chrono::seconds(1);
            quorum.observe(summary, now, log);
            raft.observe(summary, now, log);
        }
    }
    [[nodiscard]] auto lines(const std::string& text) const {
        logger->flush();
        return std::ranges::count_if(logger->recent().lines, [&](const std::string& line) {
            return line.find(text) != std::string::npos;
        });
    }

    std::unique_ptr<Logger> logger = Logger::open({.file = "/dev/null"}).value();
    Log log{*logger, "cluster"};
    cluster::ClusterSummary summary;
    std::chrono::nanoseconds now{0};
    QuorumWatch quorum;
    RaftSummary raft;
};

cluster::SessionView offline_session(const std::string& client_id, uint64_t messages) {
    cluster::SessionView session;
    session.client_id = client_id;
    session.subscriptions = 1;
    session.queued = messages;
    session.queued_bytes = 200 * messages;
    session.offline_since = ClusterTime(1000);
    return session;
}

TEST_CASE("a slow start, an election and a short gap are no lost quorum", "[logs]") {
    WatchRig rig;
    rig.pass(10, 1, 0);
    rig.pass(1, 3, 2);
    rig.pass(10, 2, 0);
    rig.pass(1, 2, 1);
    rig.pass(3, 1, 0);
    rig.pass(1, 3, 1);
    rig.pass(1, 1, 0);
    rig.now += std::chrono::minutes(1);  // the process was paused
    rig.pass(1, 1, 0);
    rig.pass(10, 3, 1);
    CHECK(rig.lines("event=quorum_") == 0);
}

TEST_CASE("a quorum that comes and goes is one outage", "[logs]") {
    WatchRig rig;
    rig.pass(1, 3, 1);
    for (int i = 0; i < 5; ++i) {
        rig.pass(8, 1, 0);
        rig.pass(2, 2, 1);
    }
    CHECK(rig.lines("unreachable=\"n2,n3\" groups=1 groups_total=1 affected=shard-0") == 1);
    CHECK(rig.lines("event=quorum_") == 1);
    rig.pass(60, 2, 1);
    CHECK(rig.lines("duration_ms=48000 event=quorum_regained") == 1);
    rig.pass(4, 1, 0);
    CHECK(rig.lines("event=quorum_lost") == 2);
}

TEST_CASE("voters that run but elect nobody have no quorum", "[logs]") {
    WatchRig rig;
    rig.pass(1, 3, 1);
    rig.pass(60, 3, 0);
    CHECK(rig.lines("event=quorum_lost") == 1);
    CHECK(rig.lines("event=quorum_regained") == 0);
}

TEST_CASE("a burst of Raft changes is one line, and an endless one a line each 30 s", "[logs]") {
    WatchRig rig;
    rig.pass(60, 3, 1);
    CHECK(rig.lines("event=raft_summary") == 0);
    rig.pass(1, 3, 0);
    rig.pass(1, 3, 2);
    rig.summary.groups[0].learners = {NodeId(4)};
    rig.pass(60, 3, 3);
    CHECK(rig.lines("leader_changes=2 membership_changes=1") == 1);
    for (uint32_t i = 0; i < 65; ++i)
        rig.pass(1, 3, 1 + i % 2);
    CHECK(rig.lines("event=raft_summary") == 3);
}

TEST_CASE("only sessions with a long absence and a backlog count", "[logs]") {
    const ClusterTime now(1000 + 9 * 3'600'000 + 5000);
    const std::chrono::minutes offline_min(30);
    OfflineQueues found;
    cluster::SessionView recent = offline_session("recent", 50'000);
    recent.offline_since = ClusterTime(now.value() - 60'000);
    cluster::SessionView asleep = offline_session("asleep", 50'000);
    // style-exempt(sleep): a field of the session.
    asleep.sleep_until = ClusterTime(now.value() + 1);
    for (const auto& each : {recent, asleep, offline_session("overnight", 20),
                             offline_session("$connector/archive", 50'000)})
        found.consider(each, now, offline_min);
    CHECK(found.sessions == 0);

    for (uint64_t i = 0; i < 1000; ++i)
        found.consider(offline_session("c" + std::to_string(i), 3000 + i), now, offline_min);
    cluster::SessionView images = offline_session("images", 20);
    images.queued_bytes = 20ULL << 20U;
    found.consider(images, now, offline_min);
    CHECK(found.sessions == 1001);
    CHECK(found.away_for() == "9h");
    WatchRig rig;
    OfflineQueueWarning(rig.log).note(found, rig.now);
    CHECK(rig.lines("images (20 messages), c999 (3999 messages), c998 (3998 messages)\"") == 1);
}

TEST_CASE("the warning of offline sessions repeats hourly, or when they double", "[logs]") {
    WatchRig rig;
    OfflineQueueWarning warning(rig.log);
    const auto lines_after = [&](uint64_t sessions, int seconds) {
        OfflineQueues found;
        found.sessions = sessions;
        warning.note(found, std::chrono::seconds(seconds));
        return rig.lines("event=offline_sessions_queueing");
    };
    CHECK(lines_after(0, 0) == 0);
    CHECK(lines_after(10, 0) == 1);
    CHECK(lines_after(20, 59) == 1);
    CHECK(lines_after(20, 60) == 2);
    CHECK(lines_after(39, 3659) == 2);
    CHECK(lines_after(1, 3660) == 3);
}

}  // namespace
}  // namespace quorate::broker
