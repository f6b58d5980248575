// Which shards a front-end reads for a new subscription when it can survey the nodes.
#include <string>
#include <vector>

#include "proto/base/hash.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

using QueryKind = cluster::RetainedQuery::Kind;

class SurveyRig : public FrontEndRig {
  public:
    explicit SurveyRig(const FrontEndOptions& options = anonymous()) : FrontEndRig(options, true) {}

    // Every filter that was asked about may have a match in these shards.
    void finish_survey(const std::vector<uint32_t>& shards) {
        REQUIRE(until([this] { return !port->surveyed.empty(); }));
        std::vector<bool> skipped(port->layout().shards, true);
        for (const uint32_t shard : shards)
            skipped[shard] = false;
        const cluster::SurveyResult result(std::exchange(port->surveyed, {}).size(), skipped);
        arrive([&](cluster::LoopSink& sink) {
            port->survey_open = false;
            sink.on_surveyed(result);
        });
    }
    template <typename Client>
    void begin_durable_replay(Client& client) {
        client.send("SUBSCRIBE 9 r/#:1");
        cluster::SubscribeResult made;
        made.filters.resize(1);
        made.filters[0].replay = {attached(true).epoch, CommandNumber(5)};
        answer(command("subscribe").token, made);
    }
    // Answers the oldest query, and returns it.
    cluster::RetainedQuery give_page(cluster::RetainedPage page = {}) {
        REQUIRE(until([this] { return !port->queries.empty(); }));
        cluster::RetainedQuery query = port->queries.front();
        port->queries.erase(port->queries.begin());
        page.token = query.token;
        arrive([&](cluster::LoopSink& sink) { sink.on_retained(page); });
        return query;
    }
    void publish_live(std::string_view topic) {
        cluster::PublishBatch batch;
        mqtt::MessageView message;
        message.topic = topic;
        message.payload = "x";
        batch.add(0, 0, message);
        arrive([&](cluster::LoopSink& sink) { sink.on_publishes(batch); });
    }
};

cluster::RetainedPage page_before(uint32_t shard, bool full = false) {
    cluster::RetainedPage page;
    page.next = cluster::RetainedCursor{ShardId(shard), {}};
    page.full = full;
    return page;
}

TEST_CASE("A memory session reads only the shards that its survey leaves", "[R-4]") {
    SurveyRig rig;
    const auto client = rig.memory_client("c");
    rig.begin_replay(*client, "r/#:1");
    CHECK(rig.port->queries.empty());
    rig.finish_survey({1, 2});
    CHECK(rig.port->queries.size() == 2);
    CHECK(rig.give_page().at.shard == ShardId(2));
    CHECK(rig.give_page().at.shard == ShardId(1));
    CHECK(rig.port->queries.empty());
}

TEST_CASE("Of pages that were asked for together, a lost or refused one is asked for again",
          "[R-4][G4]") {
    SurveyRig rig;
    const auto client = rig.memory_client("c");
    rig.begin_replay(*client, "r/#:0");
    rig.publish_live("r/live");
    rig.finish_survey({1, 2, 3});
    rig.arrive([](cluster::LoopSink& sink) { sink.on_moved(ShardId(3)); });
    CHECK(rig.give_page().at.shard == ShardId(3));  // of the deposed leader
    CHECK(rig.give_page(page_before(2)).kind == QueryKind::SmallPage);
    CHECK(rig.give_page().at.shard == ShardId(1));
    for (const uint32_t shard : {2U, 3U}) {
        CHECK(client->receive_nothing_more().empty());
        const cluster::RetainedQuery again = rig.give_page();
        CHECK(again.at.shard == ShardId(shard));
        CHECK(again.kind == QueryKind::Page);
    }
    CHECK(client->receive(1).size() == 1);
}

TEST_CASE("UNSUBSCRIBE between the pages of one replay lets the next replay begin", "[R-4]") {
    SurveyRig rig;
    const auto client = rig.memory_client("c");
    rig.begin_replay(*client, "r/#:0");
    rig.finish_survey({1, 2, 3});
    rig.begin_replay(*client, "t:0");
    (void)rig.give_page();
    client->send("UNSUBSCRIBE 10 r/#");
    CHECK(client->receive(1).at(0).starts_with("UNSUBACK"));
    (void)rig.give_page();
    CHECK(rig.port->queries.size() == 1);
    (void)rig.give_page();
    CHECK(rig.give_page().filter == "t");
}

TEST_CASE("Live messages wait for the survey, and for the leases after it", "[R-4][R-10]") {
    SurveyRig rig;
    const auto client = rig.memory_client("c");
    rig.begin_replay(*client, "r/#:0");
    rig.publish_live("r/live");
    CHECK(client->receive_nothing_more().empty());
    rig.port->away = true;
    rig.finish_survey({});
    CHECK(client->receive_nothing_more().empty());
    rig.port->away = false;
    rig.clock.skip(std::chrono::seconds(1));
    CHECK(client->receive(1).size() == 1);
    CHECK(rig.port->queries.empty());
}

TEST_CASE("A filter that is subscribed again while its survey is open gets the next one", "[R-4]") {
    SurveyRig rig;
    const auto client = rig.memory_client("c");
    rig.begin_replay(*client, "r/#:1");
    REQUIRE(rig.until([&] { return rig.port->survey_open; }));
    rig.begin_replay(*client, "r/#:1");
    rig.finish_survey({});
    rig.finish_survey({3});
    CHECK(rig.give_page().at.shard == ShardId(3));
}

TEST_CASE("A durable session reads its shards together, and a refused one again", "[R-4]") {
    SurveyRig rig;
    const auto client = rig.durable_client("c1");
    rig.begin_durable_replay(*client);
    rig.finish_survey({1, 3});
    REQUIRE(rig.until([&] { return rig.port->queries.size() == 2; }));
    cluster::RetainedPage covered = page_before(4);
    covered.noted = true;
    const cluster::RetainedQuery first = rig.give_page(covered);
    CHECK(first.kind == QueryKind::Ahead);
    CHECK(first.at.shard == ShardId(3));
    CHECK(rig.give_page(page_before(1)).at.shard == ShardId(1));
    covered.next->shard = ShardId(2);
    CHECK(rig.give_page(covered).at.shard == ShardId(1));
    CHECK(rig.give_page().kind == QueryKind::End);
    CHECK(rig.port->queries.empty());
}

TEST_CASE("A durable replay whose survey leaves no shard only records its end", "[R-4]") {
    SurveyRig rig;
    const auto client = rig.durable_client("c1");
    rig.begin_durable_replay(*client);
    rig.finish_survey({});
    CHECK(rig.give_page().kind == QueryKind::End);
    CHECK(rig.port->queries.empty());
}

TEST_CASE("A page is asked for again where its shard moved, and the late answer is ignored",
          "[R-4]") {
    SurveyRig rig;
    const auto client = rig.memory_client("c");
    rig.begin_replay(*client, "r/#:0");
    rig.publish_live("r/live");
    rig.finish_survey({2});
    rig.arrive([](cluster::LoopSink& sink) { sink.on_moved(ShardId(3)); });
    CHECK(rig.port->queries.size() == 1);
    rig.arrive([](cluster::LoopSink& sink) { sink.on_moved(ShardId(2)); });
    REQUIRE(rig.port->queries.size() == 2);
    CHECK_FALSE(rig.give_page().whole_worker);
    CHECK(client->receive_nothing_more().empty());
    CHECK(rig.give_page().at.shard == ShardId(2));
    CHECK(client->receive(1).size() == 1);
}

TEST_CASE("A durable session's page is asked for again when its own shard moves", "[R-4]") {
    SurveyRig rig;
    const auto client = rig.durable_client("c1");
    rig.begin_durable_replay(*client);
    const ShardId own = shard_of("c1", 4);
    rig.finish_survey({(own.value() + 1) % 4});
    REQUIRE(rig.until([&] { return rig.port->queries.size() == 1; }));
    rig.arrive([own](cluster::LoopSink& sink) { sink.on_moved(own); });
    CHECK(rig.port->queries.size() == 2);
}

TEST_CASE("A resumed replay waits for its route, and goes on from its position", "[R-4][G4]") {
    SurveyRig rig;
    const auto client = rig.open();
    client->send("CONNECT v5 id=c1 expiry=50");
    cluster::AttachResult resumed = FrontEndRig::attached(true, 7, 3);
    resumed.replays.push_back({"r/#", {{Epoch(2), CommandNumber(5)}, ShardId(2), "r/k"}});
    rig.answer(rig.command("attach").token, resumed);
    CHECK(rig.give_page(page_before(2, true)).kind == QueryKind::RouteCheck);
    CHECK(rig.port->surveyed.empty());
    rig.clock.skip(std::chrono::seconds(1));
    CHECK(rig.give_page(page_before(2)).kind == QueryKind::RouteCheck);
    rig.finish_survey({0, 2});
    const cluster::RetainedQuery query = rig.give_page();
    CHECK(query.kind == QueryKind::Page);
    CHECK(query.at.shard == ShardId(2));
    CHECK(query.at.after == "r/k");
    CHECK_FALSE(query.durable->then);
}

TEST_CASE("Beyond mqtt.retained_scans only small pages are asked for, and 16 for each", "[R-9]") {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.subscriptions.scans_max = 1;
    SurveyRig rig(options);
    std::vector<std::unique_ptr<FrontEndRig::Mqtt>> clients;
    for (int number = 0; number < 18; ++number) {
        clients.push_back(rig.memory_client("c" + std::to_string(number)));
        rig.begin_replay(*clients.back(), "t:1");
    }
    std::vector<cluster::RetainedQuery>& queries = rig.port->queries;
    CHECK(queries.size() == 17);
    const cluster::RetainedQuery scan = queries.front();
    CHECK(scan.kind == QueryKind::Page);
    queries.erase(queries.begin());
    for (int number = 0; number < 17; ++number)
        CHECK(rig.give_page(page_before(scan.at.shard.value())).kind == QueryKind::SmallPage);
    CHECK(queries.empty());
    queries.push_back(scan);
    (void)rig.give_page();
    REQUIRE(queries.size() == 1);
    CHECK(queries.front().kind == QueryKind::Page);
}

}  // namespace
}  // namespace quorate::broker::test
