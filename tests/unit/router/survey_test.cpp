// Surveys of retained messages: their items on links, the loop's port, and a leader's answers.
#include <string>
#include <vector>

#include "cluster/exchange/parcel_address.h"
#include "cluster/exchange/parcel_codec.h"
#include "cluster/meta/replica_id.h"
#include "tests/unit/router/led_shard.h"
#include "tests/unit/router/two_nodes.h"

namespace quorate::cluster::testing {
namespace {

SurveyQuestion survey_question(const std::vector<std::string>& filters) {
    std::string bytes;
    for (const std::string& filter : filters)
        RecordWriter(bytes).text(filter);
    return {7, SharedBytes(as_bytes(bytes))};
}

bool crosses_link(const WorkerParcel& parcel) {
    std::string bytes;
    encode_parcel(bytes, parcel);
    return decode_worker_parcel(bytes).ok();
}

TEST_CASE("A question with no filter, a bad one or too many is no parcel", "[R-9]") {
    const auto accepted = [](const std::vector<std::string>& filters) {
        WorkerParcel parcel;
        parcel.surveys.push_back(survey_question(filters));
        return crosses_link(parcel);
    };
    const std::string longest = std::string(UINT16_MAX - 2, 'a') + "/#";
    CHECK(accepted(std::vector<std::string>(SurveyQuestion::kFiltersMax, "a/#")));
    CHECK(accepted({longest}));
    CHECK_FALSE(accepted({}));
    CHECK_FALSE(accepted({"a/#/b"}));
    CHECK_FALSE(accepted(std::vector<std::string>(SurveyQuestion::kFiltersMax + 1, "a/#")));
    CHECK_FALSE(accepted({longest, "#"}));
}

TEST_CASE("A query that only a durable session's shard can answer is no parcel otherwise") {
    WorkerParcel parcel;
    RetainedQuery& query = parcel.retained.emplace_back();
    query.kind = GENERATE(RetainedQuery::Kind::RouteCheck, RetainedQuery::Kind::End);
    CHECK_FALSE(crosses_link(parcel));
    query.durable = RetainedQuery::Durable{};
    CHECK(crosses_link(parcel));
    query.room = 1;
    CHECK_FALSE(crosses_link(parcel));
}

// Node 1 asks. Node 2 is the only voter of kShard.
struct SurveyPair {
    TestNode asker{1};
    TestNode other{2};
    uint64_t token = 0;

    SurveyPair() {
        asker.peers.learn(NodeId(2), other.incarnation, other.incarnation);
        asker.peers.learn(NodeId(3), {}, make_incarnation(NodeId(3), 2));
        REQUIRE(asker.loop->survey("a/#") == 0U);
        REQUIRE(asker.loop->survey("b/#") == 1U);
        asker.loop->flush();
        REQUIRE(asker.sent.size() == 1);
        deliver(asker, other);
        const WorkerId first = asker.exchange_.worker_of(group_of(ShardId()));
        REQUIRE(asker.to_worker[first.value()].at(0)->surveys.size() == 1);
        token = other.to_worker[first.value()].at(0)->surveys.at(0).token;
        asker.worker->at(local_port(PortId(0))).survey_answers.push_back({token, {}, {}});
        asker.worker->flush();
    }
    void answer(const ShardFinding& found) {
        other.worker->at(PortRef{asker.incarnation, PortId(0)})
            .survey_answers.push_back({token, {found}, {}});
        other.worker->flush();
        deliver(other, asker);
        asker.loop->receive();
    }
};

TEST_CASE("The filters of a turn share one question to each running node", "[R-4]") {
    SurveyPair pair;
    CHECK_FALSE(pair.asker.loop->survey("c/#"));
    const ReplicaId leader = replica_id(NodeId(2), 1);
    ShardFinding found{{kShard, leader, Term(3)}, {leader}, {}};
    found.maybe[1] = true;
    pair.answer(found);
    SurveyResult expected(2, std::vector<bool>(kLayout.shards));
    expected[0][kShard.value()] = true;
    CHECK(pair.asker.sink.surveyed == expected);
    CHECK(pair.asker.loop->survey("c/#") == 0U);
}

TEST_CASE("An answer for another node's replica, or with a voter twice, is refused", "[R-4]") {
    SurveyPair pair;
    const ReplicaId own = replica_id(NodeId(2), 1);
    const ReplicaId foreign = replica_id(NodeId(3), 1);
    pair.answer({{kShard, foreign, Term(3)}, {foreign}, {}});
    pair.answer({{kShard, own, Term(3)}, {own, own, foreign}, {}});
    pair.answer({{kShard, own, Term(3)}, {}, {}});
    CHECK(pair.asker.ingress.refused() == 3);
}

TEST_CASE("A query for a page takes along the witness that saves its round", "[R-1][G4]") {
    TestNode follower{1};
    TestNode owner{2};
    (void)follower.leaders.learn(kGroup, Term(4), NodeId(2));
    follower.leaders.own_terms().set(kGroup, replica_id(NodeId(1), 7), Term(4));
    RetainedQuery query;
    query.filter = "t";
    query.at.shard = kShard;
    query.room = 1;
    follower.loop->retained(query);
    follower.loop->flush();
    deliver(follower, owner);
    const auto& parcel = *owner.to_worker[owner.exchange_.worker_of(kGroup).value()].at(0);
    CHECK(parcel.retained.size() == 1);
    CHECK(parcel.witnesses.at(0).term == Term(4));
}

// Leads shard 0 of two.
struct SurveyedShard {
    Others others;
    LedShard shard{&others.nodes, 2};

    void retain(std::string_view topic, const std::string& payload) {
        const std::string value = flat(topic, payload, mqtt::QoS::AtLeastOnce, true);
        shard.ask(Retain{value});
    }
    SurveyAnswer survey(const std::vector<std::string>& filters) {
        WorkerParcel parcel;
        parcel.surveys.push_back(survey_question(filters));
        shard.node().router.receive(parcel);
        shard.turn();
        return shard.node().to_loop.at(0)->survey_answers.at(0);
    }
    RetainedPage page(const RetainedQuery& query) {
        WorkerParcel parcel;
        parcel.retained.push_back(query);
        shard.node().router.receive(parcel);
        shard.settle();
        REQUIRE(shard.pages.size() == 1);
        return std::exchange(shard.pages, {}).front();
    }
};

TEST_CASE("A node answers for the shards that it leads and follows", "[R-4]") {
    SurveyedShard node;
    node.others.leaders.own_terms().set(group_of(ShardId(1)), replica_id(NodeId(1), 5), Term(9));
    // Applied, and distributed by nobody.
    node.retain("d/1/state", "x");
    const SurveyAnswer answer = node.survey({"d/2/#", "d/1/#", "+/+/state", "+"});
    CHECK(answer.token == 7);
    REQUIRE(answer.led.size() == 1);
    CHECK(answer.led[0].leader.term == node.shard.runner().term());
    CHECK(answer.led[0].voters == std::vector{answer.led[0].leader.replica});
    CHECK(answer.led[0].maybe.to_ulong() == 0b0110);
    REQUIRE(answer.followed.size() == 1);
    CHECK(answer.followed[0].replica == replica_id(NodeId(1), 5));
    CHECK(answer.followed[0].term == Term(9));
}

TEST_CASE("A node without its leases, or a replica that does not serve, rules out no shard",
          "[R-4][R-10]") {
    SurveyedShard node;
    if (GENERATE(false, true)) {
        node.others.leases = false;
    } else {
        node.shard.runner().on_follower(node.shard.runner().term());
    }
    CHECK(node.survey({"#"}).led.empty());
}

TEST_CASE("A small page has all that is left of its shard, or nothing", "[R-9]") {
    SurveyedShard node;
    node.retain("small/a", "x");
    node.retain("small/b", "x");
    node.retain("large/a", "x");
    node.retain("large/b", std::string(4'096, 'x'));
    RetainedQuery query;
    query.kind = RetainedQuery::Kind::SmallPage;
    query.room = 10;
    query.filter = "small/#";
    const RetainedPage whole = node.page(query);
    CHECK(whole.messages.size() == 2);
    CHECK_FALSE(whole.next);
    query.filter = "large/#";
    const RetainedPage refused = node.page(query);
    CHECK(refused.messages.empty());
    CHECK(refused.next);
    CHECK_FALSE(refused.full);
}

TEST_CASE("A session's shard tells whether a route is made, and ends a replay without a read",
          "[R-4]") {
    SurveyedShard node;
    const AttachResult session = node.shard.attach("c");
    Subscribe subscribe = subscribe_to(session, "d/#");
    subscribe.requests.at(0).replay = true;
    const ReplayId id{session.epoch, CommandNumber(node.shard.ask(subscribe))};
    RetainedQuery query;
    query.filter = "d/#";
    query.at.shard = ShardId(1);  // which is not led here
    query.durable = RetainedQuery::Durable{ShardId(0), session.session, "d/#", id, {}, {}};
    query.kind = RetainedQuery::Kind::RouteCheck;
    CHECK(node.page(query).full);
    const WantedRoute wanted = node.shard.state().wanted_routes(RouteSerial(), 1).at(0);
    node.shard.ask(Made{{{"d/#", wanted.member, wanted.route.serial}}});
    CHECK_FALSE(node.page(query).full);

    query.kind = RetainedQuery::Kind::End;
    const RetainedPage last = node.page(query);
    CHECK(last.noted);
    CHECK_FALSE(last.next);
}

}  // namespace
}  // namespace quorate::cluster::testing
