#include <string>
#include <vector>

#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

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
    void give_credit() {
        port->owner_full = false;
        arrive([](cluster::LoopSink& sink) { sink.on_credit(); });
    }

  private:
    static FrontEndOptions aware() {
        FrontEndOptions options = anonymous();
        options.sparkplug_aware = true;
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

}  // namespace
}  // namespace quorate::broker::test
