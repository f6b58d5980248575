#include <string>

#include "cluster/port/local_port.h"
#include "tests/unit/catch.h"

namespace quorate::cluster::testing {
namespace {

constexpr uint64_t kUnreadMax = 10'000;
constexpr std::size_t kPayload = 1000;

// Counts what reaches a loop.
class CountingSink final : public LoopSink {
  public:
    uint32_t publishes = 0;
    std::vector<Ticket> tickets;
    int credits = 0;
    std::size_t answers = 0;
    uint32_t most = UINT32_MAX;  // publishes that it has time for in a turn

    bool on_publishes(PublishBatch& batch) override {
        uint32_t taken = 0;
        return batch.read_on([&](Ticket ticket, uint8_t, const mqtt::MessageView&) {
            ++publishes;
            if (ticket != 0) tickets.push_back(ticket);
            return ++taken < most;
        });
    }
    void on_credit() override { ++credits; }
    void on_moved(ShardId) override {}
    void on_retained(const RetainedPage&) override {}
    void on_taken(const TakenBatch& batch) override { answers += batch.taken.size(); }
    void on_answer(uint64_t, const Answer&) override {}
    void on_deliveries(const DeliveryBatch&) override {}
    void on_shared(const SharedDelivery&) override {}
    void on_let_go(const LetGoRequest&) override {}
    void on_shown(uint64_t) override {}
    void end_memory_sessions() override {}
};

// Two loops and a worker that never reads.
struct Setup {
    explicit Setup(std::chrono::milliseconds wait = std::chrono::seconds(60)) : qos0_wait(wait) {
        exchange.set_loop(LoopId(0), [](std::optional<LoopId>) {});
        exchange.set_loop(LoopId(1), [](std::optional<LoopId>) {});
        exchange.set_workers([this](WorkerId, std::unique_ptr<WorkerParcel> parcel) {
            to_worker.push_back(std::move(parcel));
        });
    }
    [[nodiscard]] LocalPort::Context context(uint16_t loop) {
        LoopCredit credit;
        credit.loop_publishes_max = 8;
        credit.loop_bytes_max = kUnreadMax;
        LocalPort::Context context{
            exchange, directory, ShardLayout{1, 0}, LoopId(loop), make_incarnation(NodeId(1), 1),
            1,        credit};
        context.qos0_wait = qos0_wait;
        return context;
    }
    [[nodiscard]] mqtt::MessageView message(std::size_t size = kPayload) {
        payload.assign(size, 'x');
        mqtt::MessageView view;
        view.topic = "t";
        view.payload = payload;
        return view;
    }

    std::chrono::milliseconds qos0_wait;
    std::string payload;
    std::vector<std::unique_ptr<WorkerParcel>> to_worker;
    Exchange exchange{2, 1, kUnreadMax};
    Directory directory{3};
    CountingSink near;
    CountingSink far;
    LocalPort here{context(0), near};
    LocalPort there{context(1), far};
};

TEST_CASE("QoS 0 for a loop that does not read is dropped and counted, beyond a bound", "[R-9]") {
    Setup setup;
    // Over many turns, since what waits is what counts, not what one turn brings.
    for (int i = 0; i < 50; ++i) {
        setup.here.publish_to_loop(LoopId(1), 0, setup.message(), {});
        if (i % 3 == 0) setup.here.flush();
    }
    setup.here.flush();
    const uint64_t unread = setup.exchange.unread();
    CHECK(unread > kUnreadMax / 2);
    CHECK(unread <= kUnreadMax + kPayload);
    setup.there.receive();
    CHECK(setup.far.publishes + setup.exchange.dropped() == 50);
    CHECK(setup.exchange.dropped() > 0);
    CHECK(setup.exchange.unread() == 0);
    // It reads again: nothing is dropped any more.
    const uint64_t dropped = setup.exchange.dropped();
    setup.here.publish_to_loop(LoopId(1), 0, setup.message(), {});
    setup.here.flush();
    CHECK(setup.exchange.dropped() == dropped);
}

TEST_CASE("A message larger than the bound is passed on when nothing else waits", "[R-9]") {
    Setup setup;
    setup.here.publish_to_loop(LoopId(1), 0, setup.message(kUnreadMax * 3), {});
    setup.here.publish_to_loop(LoopId(1), 0, setup.message(1), {});
    setup.here.flush();
    setup.there.receive();
    CHECK(setup.far.publishes == 1);
    CHECK(setup.exchange.dropped() == 1);
}

TEST_CASE("QoS 0 for sessions of a worker that does not read is bounded the same way", "[R-9]") {
    Setup setup;
    for (int i = 0; i < 50; ++i) {
        setup.here.publish_to_shard(ShardId(0), setup.message());
        CHECK(setup.here.publish_to_group({ShardId(0), "g/t"}, 0, setup.message()));
        setup.here.flush();
    }
    CHECK(setup.exchange.unread() <= kUnreadMax + kPayload);
    CHECK(setup.exchange.dropped() > 50);
}

TEST_CASE("What is answered is never dropped: the publisher waits until the loop has caught up",
          "[R-9]") {
    Setup setup;
    Ticket ticket = 0;
    while (setup.here.loops_ready(0b10)) {
        setup.here.publish_to_loop(LoopId(1), ++ticket, setup.message(), {});
        REQUIRE(ticket < 100);
    }
    CHECK(ticket == 8);
    CHECK(setup.here.loops_ready(0));
    setup.here.flush();
    setup.there.receive();
    CHECK(setup.far.tickets.size() == 8);
    CHECK(setup.exchange.dropped() == 0);
    const auto answer = [&](std::size_t from, std::size_t to) {
        for (std::size_t i = from; i < to; ++i)
            setup.there.taken(local_port(PortId(0)),
                              {setup.far.tickets[i], 1, mqtt::ReasonCode::Success});
        setup.there.flush();
        setup.here.receive();
    };
    answer(0, 3);
    CHECK(setup.near.credits == 0);
    answer(3, 8);
    CHECK(setup.near.credits == 1);
    CHECK(setup.here.loops_ready(0b10));
}

TEST_CASE("What a loop has no time for comes first in its next turn, and answers behind it",
          "[R-9]") {
    Setup setup;
    setup.far.most = 3;
    for (Ticket ticket = 1; ticket <= 7; ++ticket)
        setup.here.publish_to_loop(LoopId(1), ticket, setup.message(1), {});
    setup.here.taken(local_port(PortId(1)), {99, 1, mqtt::ReasonCode::Success});
    setup.here.flush();
    setup.there.receive();
    CHECK(setup.far.tickets == std::vector<Ticket>{1, 2, 3});
    setup.here.publish_to_loop(LoopId(1), 8, setup.message(1), {});
    setup.here.flush();
    setup.there.receive();
    CHECK(setup.far.tickets.size() == 6);
    CHECK(setup.far.answers == 0);
    CHECK(setup.exchange.unread() > 0);
    setup.there.receive();
    CHECK(setup.far.tickets == std::vector<Ticket>{1, 2, 3, 4, 5, 6, 7, 8});
    CHECK(setup.far.answers == 1);
    CHECK(setup.exchange.unread() == 0);
}

TEST_CASE("QoS 0 that a loop has not got to in time is dropped, and what is behind it comes",
          "[R-9]") {
    Setup setup(std::chrono::milliseconds(0));
    setup.far.most = 3;
    for (const Ticket ticket : std::vector<Ticket>{0, 1, 0, 0, 2, 0, 3})
        setup.here.publish_to_loop(LoopId(1), ticket, setup.message(1), {});
    setup.here.taken(local_port(PortId(1)), {99, 1, mqtt::ReasonCode::Success});
    setup.here.flush();
    setup.there.receive();
    CHECK(setup.far.publishes == 3);
    CHECK(setup.far.answers == 0);
    setup.there.receive();
    CHECK(setup.far.publishes == 5);
    CHECK(setup.far.tickets == std::vector<Ticket>{1, 2, 3});
    CHECK(setup.far.answers == 1);
    CHECK(setup.exchange.dropped() == 2);
    CHECK(setup.exchange.unread() == 0);
}

TEST_CASE("Few large publishes fill the credit of a loop as many small ones do", "[R-9]") {
    Setup setup;
    setup.here.publish_to_loop(LoopId(1), 1, setup.message(kUnreadMax), {});
    CHECK_FALSE(setup.here.loops_ready(0b10));
    setup.here.flush();
    setup.there.receive();
    setup.there.taken(local_port(PortId(0)), {1, 0, mqtt::ReasonCode::Success});
    setup.there.flush();
    setup.here.receive();
    CHECK(setup.near.credits == 1);
    CHECK(setup.here.loops_ready(0b10));
}

}  // namespace
}  // namespace quorate::cluster::testing
