// Subscriptions to a history, with a leader whose answers the test chooses.
#include <string>
#include <vector>

#include "broker/access/rules_text.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

using cluster::HistoryCode;
using Packets = std::vector<std::string>;

class HistoryRig : public FrontEndRig {
  public:
    explicit HistoryRig(uint64_t queue_memory = UINT64_MAX) : FrontEndRig(options(queue_memory)) {}

    // An MQTT 3 client that has asked for all of history h.
    std::unique_ptr<Mqtt> reader(const std::string& start = "earliest") {
        auto client = memory_client("r", mqtt::ProtocolVersion::V311);
        client->send("SUBSCRIBE 1 $history/h/" + start + "/#:0");
        return client;
    }
    cluster::HistoryQuery next_query() {
        REQUIRE(until([this] { return !port->history_queries.empty(); }));
        const auto [token, query] = port->history_queries.front();
        port->history_queries.erase(port->history_queries.begin());
        token_ = token;
        return query;
    }
    // Answers the last query with one message of each topic, whose payload is its number.
    void give(uint64_t after, const std::vector<std::string>& topics,
              HistoryCode code = HistoryCode::Ok) {
        cluster::HistoryPage page{code, SessionId(7)};
        for (const std::string& topic : topics) {
            const std::string payload = std::to_string(++after);
            mqtt::MessageView message;
            message.topic = topic;
            message.payload = payload;
            if (topic == "brief") message.message_expiry_s = 2;
            page.messages.push_back({after, 0, topic == "expired", {}});
            mqtt::encode_message(page.messages.back().flat, message);
        }
        page.next = after;
        page.newest = 90;
        arrive([&](cluster::LoopSink& sink) { sink.on_history(token_, page); });
    }

  private:
    static FrontEndOptions options(uint64_t queue_memory) {
        FrontEndOptions out = anonymous();
        HistoryDirectory directory{"0123456789abcdef", {{"h", {"$connector/h/0", {true}}}}};
        out.histories = std::make_shared<const HistoryDirectory>(std::move(directory));
        out.limits.queue_memory_bytes = queue_memory;
        return out;
    }

    uint64_t token_ = 0;
};

}  // namespace

TEST_CASE("A lost or refused query of a history is repeated, and one answer counts", "[G13]") {
    HistoryRig rig;
    const auto client = rig.reader();
    CHECK(!rig.next_query().after);
    CHECK(client->receive_nothing_more().empty());
    rig.give(0, {"a", "expired"});
    CHECK(client->receive(2) == Packets{"SUBACK 1 0x00", "PUBLISH a 1 qos=0"});
    CHECK(rig.next_query().session == SessionId(7));
    rig.give(0, {}, HistoryCode::Unavailable);
    CHECK(rig.next_query().after == uint64_t{2});
    rig.clock.skip(std::chrono::seconds(6));
    CHECK(rig.next_query().after == uint64_t{2});
    rig.give(2, {"a"});
    rig.give(2, {"a"});
    CHECK(client->receive_nothing_more() == Packets{"PUBLISH a 3 qos=0"});
    CHECK(rig.next_query().after == uint64_t{3});
    rig.give(0, {}, HistoryCode::Gone);
    CHECK(rig.until([&] { return client->ended() && rig.status.history_readers == 0; }));
}

TEST_CASE("A history that does not answer refuses the SUBSCRIBE, and leaves nothing", "[G10]") {
    HistoryRig rig;
    const auto client = rig.reader("latest");
    CHECK(rig.next_query().messages == 0);
    rig.clock.skip(std::chrono::seconds(11));
    CHECK(client->receive(1) == Packets{"SUBACK 1 0x80"});
    rig.give(0, {"a"});
    CHECK(client->receive_nothing_more().empty());
    CHECK(rig.status.history_readers == 0);
}

TEST_CASE("A reader is disconnected when its history gives no page for a minute", "[G13]") {
    HistoryRig rig;
    const auto client = rig.reader();
    (void)rig.next_query();
    rig.give(0, {});
    CHECK(client->receive(1) == Packets{"SUBACK 1 0x00"});
    (void)rig.next_query();
    rig.clock.skip(std::chrono::seconds(61));
    CHECK(rig.until([&] { return client->ended(); }));
}

// The leader's page need not match the filter, so only the check of each message withholds one.
TEST_CASE("Each message of a history passes the access rules under its own topic", "[G9]") {
    HistoryRig rig;
    auto rules =
        parse_access_rules({"rules: [{deny: all, topic: secret}, {allow: all}]", "acl", {}});
    REQUIRE(rules.ok());
    rig.front_end.set_rules(std::make_shared<const AccessRules>(std::move(rules).value()), 2);
    const auto client = rig.memory_client("r", mqtt::ProtocolVersion::V311);
    client->send("SUBSCRIBE 1 $history/h/earliest/#:0 $history/h/earliest/open/#:0");
    CHECK(rig.next_query().filter == "open/#");
    rig.give(0, {"secret", "open/a"});
    CHECK(client->receive(2) == Packets{"SUBACK 1 0x80 0x00", "PUBLISH open/a 2 qos=0"});
}

TEST_CASE("Without a lease a page waits, and its messages go on expiring", "[R-10][G13]") {
    HistoryRig rig;
    const auto client = rig.reader();
    (void)rig.next_query();
    rig.port->away = true;
    rig.give(0, {"brief", "a"});
    CHECK(client->receive_nothing_more() == Packets{"SUBACK 1 0x00"});
    CHECK(rig.status.queue_memory.history_pages > 0);
    rig.clock.skip(std::chrono::seconds(3));
    rig.turn();
    rig.port->away = false;
    CHECK(client->receive(1) == Packets{"PUBLISH a 2 qos=0"});
    CHECK(rig.status.queue_memory.history_pages == 0);
}

TEST_CASE("Above the budget, a stalled reader's page is freed and read again", "[G13]") {
    HistoryRig rig(64);
    const auto client = rig.open();
    client->send("CONNECT v5 clean id=r rm=1");
    rig.answer(rig.command("attach").token, FrontEndRig::attached(false));
    client->send("SUBSCRIBE 1 $history/h/earliest/#:1");
    (void)rig.next_query();
    rig.give(10, {"a", "b", "c"});
    CHECK(client->receive(3).back().starts_with("PUBLISH a 11 qos=1 id=2"));
    rig.clock.skip(std::chrono::seconds(2));
    CHECK(rig.until([&] { return rig.status.queue_memory.history_pages == 0; }));
    CHECK(rig.port->history_queries.empty());
    client->send("PUBACK 2");
    CHECK(rig.next_query().after == uint64_t{11});
}

}  // namespace quorate::broker::test
