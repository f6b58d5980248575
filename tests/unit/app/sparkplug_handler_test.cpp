#include <string>
#include <vector>

#include "proto/mqtt/encoder.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"
#include "tests/unit/sparkplug_payload/wire.h"

namespace quorate::broker::test {
namespace {

// A front-end with sparkplug.aware.
class AwareRig : public FrontEndRig {
  public:
    using Sent = std::vector<std::string>;

    explicit AwareRig(bool among_others = false) : FrontEndRig(aware(), among_others) {}

    [[nodiscard]] Sent sent() {
        turn();
        Sent out;
        for (const FakePort::Publish& each : port->publishes)
            out.push_back((each.topic[0] == '$' ? "certificate=" : "birth=") + each.payload);
        return out;
    }
    void answer_write(std::size_t index, mqtt::ReasonCode code) {
        taken(port->publishes.at(index).ticket, 0, code);
    }
    // A message whose only metric needs a birth.
    static void send_data(Mqtt& edge, const std::string& topic) {
        const std::string payload = sparkplug::wire::metric(sparkplug::wire::aliased(1));
        mqtt::PublishFields fields;
        fields.topic = topic;
        fields.payload = payload;
        std::string packet;
        REQUIRE(mqtt::append_publish(packet, mqtt::ProtocolVersion::V5, fields, UINT16_MAX));
        edge.socket().send(packet);
    }
    void answer_query(std::size_t index) {
        cluster::RetainedPage page;
        page.token = port->queries.at(index).token;
        arrive([page](cluster::LoopSink& sink) { sink.on_retained(page); });
    }
    void give_credit() {
        port->owner_full = false;
        arrive([](cluster::LoopSink& sink) { sink.on_credit(); });
    }

  private:
    static FrontEndOptions aware() {
        FrontEndOptions options = anonymous();
        options.sparkplug_aware = true;
        const auto decoded = std::make_shared<mqtt::FilterTree<bool>>();
        decoded->get_or_insert("spBv1.0/decoded/#") = true;
        options.origin_filters = decoded;
        return options;
    }
};

TEST_CASE("A birth that waits for credit leaves once, and so does its certificate") {
    AwareRig rig(true);
    const auto edge = rig.memory_client("edge");
    rig.port->owner_full = true;
    edge->send("PUBLISH spBv1.0/g/NBIRTH/e a");
    CHECK(edge->receive_nothing_more().empty());
    CHECK(rig.sent().empty());
    rig.give_credit();
    CHECK(rig.sent() == AwareRig::Sent{"birth=a", "certificate=a"});
}

TEST_CASE("A certificate that waits for credit neither holds nor repeats its birth") {
    AwareRig rig;
    const auto host = rig.memory_client("host");
    const auto edge = rig.memory_client("edge");
    rig.subscribe(*host, "spBv1.0/#:0");
    rig.port->owner_full = true;
    edge->send("PUBLISH spBv1.0/g/NBIRTH/e a");
    edge->send("PUBLISH spBv1.0/g/NDATA/e b");
    CHECK(host->receive(2).size() == 2);
    CHECK(rig.sent().empty());
    rig.give_credit();
    CHECK(rig.sent() == AwareRig::Sent{"certificate=a"});
    CHECK(host->receive_nothing_more().empty());
}

TEST_CASE("Only the latest certificate is sent again after a timeout, or deleted if refused") {
    AwareRig rig;
    const auto edge = rig.memory_client("edge");
    for (const std::string payload : {"a", "b", "c"})
        edge->send("PUBLISH spBv1.0/g/NBIRTH/e " + payload);
    REQUIRE(rig.until([&] { return rig.port->publishes.size() == 3; }));
    rig.answer_write(0, mqtt::ReasonCode::QuotaExceeded);
    rig.answer_write(1, mqtt::ReasonCode::ImplementationSpecificError);
    CHECK(rig.sent().size() == 3);
    rig.answer_write(2, mqtt::ReasonCode::ImplementationSpecificError);
    CHECK(rig.sent().at(3) == "certificate=c");
    rig.answer_write(3, mqtt::ReasonCode::QuotaExceeded);
    CHECK(rig.sent().at(4) == "certificate=");
    rig.answer_write(4, mqtt::ReasonCode::QuotaExceeded);
    CHECK(rig.sent().size() == 5);
}

TEST_CASE("Data without a birth waits once for the certificate, and keeps its order") {
    AwareRig rig(true);
    const auto edge = rig.memory_client("edge");
    AwareRig::send_data(*edge, "spBv1.0/decoded/DDATA/e/d");
    edge->send("PUBLISH behind b");
    AwareRig::send_data(*edge, "spBv1.0/decoded/DDATA/e/d");
    AwareRig::send_data(*edge, "spBv1.0/other/DDATA/e/d");
    REQUIRE(rig.until([&] { return !rig.port->queries.empty(); }));
    CHECK(rig.port->queries[0].filter == "$sparkplug/certificates/spBv1.0/decoded/DBIRTH/e/d");
    CHECK(rig.port->publishes.empty());
    rig.answer_query(0);
    REQUIRE(rig.until([&] { return rig.port->publishes.size() == 4; }));
    CHECK(rig.port->publishes[1].topic == "behind");
}

TEST_CASE("A shard that does not answer is asked again, and then holds up no more data") {
    AwareRig rig(true);
    const auto edge = rig.memory_client("edge");
    AwareRig::send_data(*edge, "spBv1.0/decoded/NDATA/e");
    REQUIRE(rig.until([&] { return !rig.port->queries.empty(); }));
    rig.clock.skip(std::chrono::seconds(1));
    REQUIRE(rig.until([&] { return rig.port->queries.size() > 1; }));
    rig.clock.skip(std::chrono::seconds(5));
    REQUIRE(rig.until([&] { return rig.port->publishes.size() == 1; }));
    const auto other = rig.memory_client("other");
    const uint64_t first = rig.port->queries.back().token;
    AwareRig::send_data(*other, "spBv1.0/decoded/NDATA/e");
    REQUIRE(rig.until([&] { return rig.port->queries.back().token != first; }));
    CHECK(rig.port->publishes.size() == 2);
}

}  // namespace
}  // namespace quorate::broker::test
