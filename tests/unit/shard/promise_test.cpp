// What a shard keeps true through refusals, large groups and returns to a snapshot.
#include <map>

#include "cluster/topics/state_key.h"
#include "proto/base/environment.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::testing {
namespace {

constexpr std::string_view kSomeCluster = "00000000000000ff";

// A lone node's history: what it would store, and the true identity of each message.
struct NumberedLog {
    Timelines timelines;
    std::vector<uint64_t> messages{0};  // by number
};

TEST_CASE("A name is known exactly while it names its message", "[G16]") {
    for (uint64_t seed = 1; seed <= 100; ++seed) {
        Random random(seed);
        NumberedLog log;
        std::vector<NumberedLog> snapshots{log};
        std::map<std::pair<std::string, uint64_t>, uint64_t> given;
        for (uint64_t step = 1; step <= 60; ++step) {
            const uint64_t choice = random.below(8);
            const uint64_t next = log.messages.size();
            if (choice == 0) snapshots.push_back(log);
            if (choice == 1) log = snapshots[random.below(snapshots.size())];
            if (choice == 1 || choice == 2)
                REQUIRE(log.timelines.begin(random.next(), log.messages.size(), 0));
            if (choice <= 2) continue;
            log.messages.push_back(step);
            REQUIRE(given
                        .try_emplace(
                            {on_timeline(kSomeCluster, log.timelines.token_of(next)), next}, step)
                        .second);
        }
        for (const auto& [name, message] : given) {
            const auto& [timeline, number] = name;
            const bool same = number < log.messages.size() && log.messages[number] == message;
            REQUIRE(log.timelines.knows(kSomeCluster, timeline, number) == same);
            REQUIRE((on_timeline(kSomeCluster, log.timelines.token_of(number)) == timeline) ==
                    same);
        }
    }
}

TEST_CASE("Only timelines with messages take room", "[G16]") {
    Timelines list;
    for (uint64_t start = 1; start <= 2 * Timelines::kMax; ++start)
        REQUIRE(list.begin(start, (start + 1) / 2, 1));
    CHECK_FALSE(list.begin(7, 5000, 1));
    CHECK(list.token_of(1) == 2);
    CHECK(list.token_of(5000) == 2 * Timelines::kMax);
    CHECK(list.begin(7, 5000, 2));
    CHECK(list.token_of(2) == 4);
}

TEST_CASE("A connector changes its timeline only while no holder runs", "[G16]") {
    Harness shard;
    Lane lane = Harness::default_lane();
    const auto attach_connector = [&] {
        Attach body;
        body.client_id = "$connector/sink/0";
        body.session_expiry_s = kNeverExpires;
        body.connection.incarnation = lane.incarnation;
        shard.apply(shard.header(lane), body);
        return std::get<AttachResult>(shard.actions.answers.at(0).result);
    };
    const auto begin_and_publish = [&](uint64_t token) {
        shard.apply(shard.header(lane), BeginTimeline{token});
        shard.apply(shard.header(lane), Enqueue{flat("t", "x"), {}, {}});
    };
    const AttachResult first = attach_connector();
    CHECK(first.timelines == nullptr);
    shard.apply(shard.header(),
                Subscribe{first.session, first.epoch, {{"t", mqtt::QoS::AtLeastOnce}}});
    begin_and_publish(5);
    lane.incarnation = make_incarnation(NodeId(1), 2);
    begin_and_publish(6);
    shard.apply(shard.header(lane), NodeDown{Harness::default_lane().incarnation});
    begin_and_publish(7);
    const auto timelines = attach_connector().timelines;
    REQUIRE(timelines != nullptr);
    CHECK(timelines->token_of(1) == 0);
    CHECK(timelines->token_of(2) == 6);
    CHECK(timelines->token_of(3) == 7);
}

TEST_CASE("A shard that was down in a cluster makes a holder attach again for new messages",
          "[G16]") {
    Harness shard;
    Attach body;
    body.client_id = "$connector/sink/0";
    body.session_expiry_s = kNeverExpires;
    body.connection.incarnation = Harness::default_lane().incarnation;
    shard.apply(shard.header(), body);
    const auto first = std::get<AttachResult>(shard.actions.answers.at(0).result);
    shard.apply(shard.header(), BeginTimeline{5, Term(2000)});
    CHECK(shard.actions.let_go.size() == 1);
    std::vector<LetGo> owed;
    shard.state().let_gos(owed);
    CHECK(owed.size() == 1);
    CHECK(shard.state().queue_status(first.session).value().outdated);
    Detached left;
    left.session = first.session;
    left.epoch = first.epoch;
    shard.apply(shard.header(), left);
    shard.apply(shard.header(), body);
    CHECK(std::get<AttachResult>(shard.actions.answers.at(0).result).timelines->token_of(1) == 5);
    CHECK_FALSE(shard.state().queue_status(first.session).value().outdated);
}

TEST_CASE("An outbox entry that a shard refuses for any reason is counted and logged", "[G1]") {
    Harness shard;
    OutboxSource source;
    source.number = OutboxNumber(1);
    shard.apply(shard.header(), Enqueue{flat("t/#", "x"), source, {}});
    CHECK(shard.actions.answers.at(0).code == AnswerCode::Malformed);
    CHECK(shard.actions.limited.at(0).reason == "refused");
    shard.apply(shard.header(), Enqueue{flat("t/#", "x"), {}, {}});  // its publisher is told
    CHECK(shard.state().counters().dropped.total() == 1);
}

TEST_CASE("A group has the widest settings of its members, and keeps its length when one leaves",
          "[G17]") {
    Harness shard;
    const auto change = [&](uint64_t id, const std::optional<QueueLimits>& limits) {
        Route route{"$share/g/t", Destination::to_session(ShardId(0), SessionId(id)),
                    mqtt::QoS::AtLeastOnce, !limits, RouteSerial(limits ? 1 : 2)};
        route.settings.limits = limits;
        shard.apply(shard.header(), route);
        shard.restart();
    };
    const auto publish = [&] {
        shard.apply(shard.header(), EnqueueGroup{"g/t", flat("t", "x"), {}});
        return shard.actions.answers.at(0).code;
    };
    change(1, QueueLimits{10, 9999, QueuePolicy::Reject});
    change(2, QueueLimits{2, 9999, QueuePolicy::DropOldest});
    for (int i = 0; i < 20; ++i)
        REQUIRE(publish() == AnswerCode::Applied);
    CHECK(publish() == AnswerCode::LimitExceeded);
    change(1, std::nullopt);
    CHECK(publish() == AnswerCode::Applied);
    CHECK(shard.state().group_queue("g/t").messages == 20);
    change(3, QueueLimits{2, 9999, QueuePolicy::DropNewest});
    CHECK(publish() == AnswerCode::Applied);
    CHECK(shard.state().group_queue("g/t").last == MessageNumber(21));
    CHECK(shard.state().counters().dropped[DropReason::QueueMessages] == 1);
}

TEST_CASE("A message for a large group does not rewrite its members", "[R-13]") {
    Harness shard;
    const auto change_members = [&](bool remove) {
        for (uint64_t id = 1; id <= 40; ++id) {
            shard.apply(shard.header(),
                        Route{"$share/g/t", Destination::to_session(ShardId(0), SessionId(id)),
                              mqtt::QoS::AtLeastOnce, remove, RouteSerial(remove ? 2 : 1)});
        }
    };
    const auto record = [&] {
        std::string value;
        REQUIRE(shard.store().get(StateKey(Family::Group).last_text("g/t").view(), value).value());
        return value;
    };
    change_members(false);
    const std::string before = record();
    shard.apply(shard.header(), EnqueueGroup{"g/t", flat("t", "x"), {}});
    shard.apply(shard.header(), DropDenied{"g/t", MessageNumber(1)});
    CHECK(record() == before);
    shard.restart();
    CHECK(shard.state().group("g/t")->next == MessageNumber(2));
    shard.apply(shard.header(),
                EnqueueGroup{"g/t", flat("t", "x", mqtt::QoS::AtLeastOnce, false, 5), {}});
    change_members(true);
    CHECK(shard.state().groups().empty());
}

}  // namespace
}  // namespace quorate::cluster::testing
