#include "broker/frontend/order_barrier.h"

#include <memory>
#include <string>
#include <vector>

#include "proto/base/hash.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

class OrderRig : public FrontEndRig {
  public:
    OrderRig() : FrontEndRig(with_ordered_topics(), true) {}

    // Whether exactly so many publishes have left once the loop has nothing more to do.
    [[nodiscard]] bool published(std::size_t count) {
        const bool reached = until([&] { return port->publishes.size() >= count; });
        turn();
        return reached && port->publishes.size() == count;
    }
    // PINGREQ passes a packet that waits: the loop has read everything before it.
    static void await_read(Mqtt& client) {
        client.send("PINGREQ");
        REQUIRE(client.receive(1) == std::vector<std::string>{"PINGRESP"});
    }
    void give_receipt() {
        arrive([this](cluster::LoopSink& sink) { sink.on_receipt(port->receipts.back()); });
    }
    // A connection whose client has an unfinished will on the topic "status".
    [[nodiscard]] std::unique_ptr<Mqtt> behind_a_will() {
        auto client = open();
        client->send("CONNECT v5 clean id=c");
        cluster::AttachResult result = attached(false);
        result.will_unfinished = true;
        answer(command("attach").token, result);
        CHECK(client->receive(1).at(0).starts_with("CONNACK"));
        report(false);
        return client;
    }
    void report(bool done) {
        const ConnectionRef connection = port->outbox_queries.at(0).connection;
        arrive([&](cluster::LoopSink& sink) {
            sink.on_outbox({connection, true, done, {hash64("status")}});
        });
    }
    void take_over() {
        const ConnectionRef connection{port->incarnation(), LoopId(0), 0, 1};
        arrive([&](cluster::LoopSink& sink) {
            sink.on_let_go({ShardId(0), {connection, SessionId(1), Epoch(1)}});
        });
    }

  private:
    [[nodiscard]] static FrontEndOptions with_ordered_topics() {
        FrontEndOptions options = anonymous();
        options.ordered_topics = {"o/#"};
        return options;
    }
};

}  // namespace

TEST_CASE("Only a change of ordered topic waits for the earlier answers", "[order]") {
    OrderRig rig;
    const auto client = rig.memory_client("c");
    client->send("PUBLISH o/a 1 qos=1 id=1");
    client->send("PUBLISH o/a 2 qos=1 id=2");
    client->send("PUBLISH free 3 qos=1 id=3");
    client->send("PUBLISH o/b 4 qos=1 id=4");
    OrderRig::await_read(*client);
    REQUIRE(rig.published(3));
    rig.taken(rig.port->publishes[0].ticket, 1);
    CHECK(rig.published(3));
    rig.taken(rig.port->publishes[1].ticket, 1);
    CHECK(rig.published(4));
}

TEST_CASE("Ordered QoS 0 waits for a receipt, and for one second at most", "[order]") {
    OrderRig rig;
    const auto client = rig.memory_client("c");
    client->send("PUBLISH free 0");
    client->send("PUBLISH o/a 1", 3);
    client->send("PUBLISH o/b 2");
    client->send("PUBLISH o/c 3");
    OrderRig::await_read(*client);
    REQUIRE(rig.published(4));
    CHECK(rig.port->receipts.size() == 1);
    rig.give_receipt();
    CHECK(rig.published(5));
    rig.clock.skip(OrderBarrier::kReceiptWait);
    CHECK(rig.published(6));
}

TEST_CASE("A publish waits for the will of its client's earlier connection", "[order]") {
    OrderRig rig;
    const auto client = rig.behind_a_will();
    client->send("PUBLISH status Online");
    OrderRig::await_read(*client);
    CHECK(rig.published(0));
    rig.report(true);
    CHECK(rig.published(1));
}

TEST_CASE("A will that stays unfinished delays other topics, and ends a publisher of its own",
          "[order]") {
    OrderRig rig;
    const auto client = rig.behind_a_will();
    client->send("PUBLISH other x");
    client->send("PUBLISH status Online");
    OrderRig::await_read(*client);
    CHECK(rig.published(0));
    rig.clock.skip(OrderBarrier::kWillWait);
    CHECK(rig.published(1));
    CHECK(rig.port->outbox_queries.size() > 1);
    rig.clock.skip(std::chrono::seconds(10));
    CHECK(client->receive(1).at(0).starts_with("DISCONNECT 0x83"));
    CHECK(rig.published(1));
}

TEST_CASE("A take-over waits two seconds at most for packets that wait for their turn", "[order]") {
    OrderRig rig;
    const auto client = rig.memory_client("c");
    client->send("PUBLISH o/a 1 qos=1 id=1");
    client->send("PUBLISH o/b 2");
    OrderRig::await_read(*client);
    REQUIRE(rig.published(1));
    rig.take_over();
    CHECK(client->receive_nothing_more().empty());
    rig.clock.skip(OrderBarrier::kTakeoverWait);
    CHECK(client->receive(1).at(0).starts_with("DISCONNECT 0x8"));
    CHECK(rig.published(1));
}

TEST_CASE("Detached follows the receipt of a closed connection's last message", "[order]") {
    OrderRig rig;
    const auto client = rig.memory_client("c");
    client->send("PUBLISH o/a 1");
    client->send("DISCONNECT");
    REQUIRE(rig.until([&] { return !rig.port->gone.empty(); }));
    CHECK(rig.no_command());
    rig.give_receipt();
    CHECK(rig.command("detached").token != 0);
}

}  // namespace quorate::broker::test
