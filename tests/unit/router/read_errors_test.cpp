// Each reader of a shard's leader, on a store whose reads fail from the n-th on, for a while.
#include <chrono>
#include <string>
#include <vector>

#include "tests/unit/router/led_shard.h"

namespace quorate::cluster::testing {
namespace {

using Payloads = std::vector<std::string>;

Payloads numbered(int count) {
    Payloads out;
    for (int number = 0; number < count; ++number)
        out.push_back(std::to_string(number));
    return out;
}

struct UncachedShard : LedShard {
    static ShardOptions options() {
        ShardOptions out;
        out.tail_cache_bytes = 0;
        return out;
    }
    UncachedShard() : LedShard(nullptr, 1, options()) {}

    // For what takes many turns, or is deferred.
    void let_work() {
        for (int step = 0; step < 5; ++step)
            pass(std::chrono::milliseconds(100));
    }
    void outlast_errors() {
        pass(std::chrono::milliseconds(ReadRetry::kDelayMaxMs));
        REQUIRE(store().failures() > 0);
        REQUIRE(health() == GroupHealth::Sound);
        REQUIRE(runner().leading());
        store().heal();
        pass(std::chrono::milliseconds(ReadRetry::kDelayMaxMs));
        let_work();
    }
    AttachResult subscriber(std::string_view client, std::string_view filter) {
        AttachResult session = attach(client);
        const uint64_t asked = ask(subscribe_to(session, filter));
        let_work();
        REQUIRE(code(asked) == AnswerCode::Applied);
        return session;
    }
    void want(const AttachResult& session) {
        runner().want({ShardId(0), session.session, session.epoch, MessageNumber(1), 10, 0, 1000});
        settle();
    }
    void enqueue(std::string_view topic, const Payloads& payloads) {
        for (const std::string& payload : payloads)
            ask(Enqueue{flat(topic, payload), {}, {}});
    }
};

TEST_CASE("A queue goes on where its read has failed", "[G1]") {
    UncachedShard led;
    const AttachResult session = led.subscriber("c", "t");
    led.enqueue("t", numbered(8));
    const int good = GENERATE(range(0, 8));
    led.store().fail_after(static_cast<uint64_t>(good));
    led.want(session);
    CHECK(led.delivered == numbered(good));
    led.outlast_errors();
    CHECK(led.delivered == numbered(8));
}

TEST_CASE("A read that keeps failing is tried ever more rarely, and holds up nobody else") {
    UncachedShard led;
    const AttachResult session = led.subscriber("c", "t");
    const AttachResult other = led.subscriber("other", "u");
    led.enqueue("t", {"waits"});
    led.enqueue("u", {"passes"});
    led.store().fail_after(0);
    for (int step = 0; step < 400; ++step) {
        led.want(session);
        led.pass(std::chrono::milliseconds(50));
    }
    // At once, after 50 ms and its doublings up to 3.2 s, and then every 5 s.
    CHECK(led.store().failures() == 1 + 7 + 2);
    led.store().heal();
    led.want(other);
    CHECK(led.delivered == Payloads{"passes"});
    led.outlast_errors();
    CHECK(led.delivered == Payloads{"passes", "waits"});
}

TEST_CASE("An outbox hands over in order what it could not read", "[R-5]") {
    UncachedShard led;
    const AttachResult reader = led.subscriber("reader", "t");
    const AttachResult writer = led.attach("writer");
    led.runner().hold(true);
    uint16_t id = 0;
    for (const std::string& payload : numbered(4)) {
        led.ask(OutboxPut{writer.session, writer.epoch, PacketId(++id),
                          flat("t", payload, mqtt::QoS::ExactlyOnce)});
    }
    led.store().fail_after(GENERATE(range(0U, 4U)));
    led.runner().hold(false);
    led.settle();
    led.outlast_errors();
    led.want(reader);
    CHECK(led.delivered == numbered(4));
    CHECK(led.state().outbox().size() == 0);
}

TEST_CASE("A shared group picks in order what it could not read", "[R-5]") {
    UncachedShard led;
    const AttachResult member = led.subscriber("member", "$share/g/t");
    led.runner().hold(true);
    for (const std::string& payload : numbered(4))
        led.ask(EnqueueGroup{"g/t", flat("t", payload), {}});
    led.store().fail_after(GENERATE(range(0U, 8U)));
    led.runner().hold(false);
    led.settle();
    led.outlast_errors();
    led.want(member);
    CHECK(led.delivered == numbered(4));
}

TEST_CASE("A page of retained messages that cannot be read is to be asked for again", "[G4]") {
    UncachedShard led;
    for (const std::string& name : numbered(3))
        led.ask(Retain{flat(name, "value", mqtt::QoS::AtLeastOnce, true)});
    WorkerParcel parcel;
    RetainedQuery& query = parcel.retained.emplace_back();
    query.filter = "#";
    query.room = 10;
    led.store().fail_after(GENERATE(range(0U, 3U)));
    led.node().router.receive(parcel);
    CHECK(led.runner().has_retained("1"));
    led.outlast_errors();
    REQUIRE(led.pages.size() == 1);
    CHECK(led.pages[0].messages.empty());
    CHECK(led.pages[0].full);
    CHECK(led.pages[0].next.has_value());
    led.node().router.receive(parcel);
    led.settle();
    CHECK(led.pages.at(1).messages.size() == 3);
}

TEST_CASE("Only the answer whose will cannot be read waits") {
    UncachedShard led;
    const std::string will = flat("t", "gone");
    Attach attach;
    attach.client_id = "sensor";
    attach.session_expiry_s = 100;
    attach.connection = Node::connection(99);
    attach.will = WillRequest{will};
    attach.gateway.emplace();
    led.store().fail_after(0);
    const uint64_t asked = led.ask(attach);
    led.attach("other");
    CHECK_FALSE(led.code(asked).has_value());
    led.outlast_errors();
    REQUIRE(led.code(asked) == AnswerCode::Applied);
    CHECK(std::get<AttachResult>(led.answers[asked].result).gateway->will == will);
}

TEST_CASE("A load fails with any read that fails, and does not call it damage") {
    UncachedShard led;
    const AttachResult session = led.subscriber("c", "t");
    led.enqueue("t", numbered(2));
    led.runner().hold(true);
    led.ask(OutboxPut{session.session, session.epoch, PacketId(1),
                      flat("t", "kept", mqtt::QoS::ExactlyOnce, true)});
    for (uint64_t good = 0;; ++good) {
        ShardState loaded({ShardId(0), led.node().router.layout()}, {});
        const uint64_t before = led.store().failures();
        led.store().fail_after(good);
        const Status status = loaded.load(led.runner().store());
        REQUIRE(status.ok() == (led.store().failures() == before));
        if (status.ok()) break;
        CHECK(status.error().code == ErrorCode::Io);
    }
}

}  // namespace
}  // namespace quorate::cluster::testing
