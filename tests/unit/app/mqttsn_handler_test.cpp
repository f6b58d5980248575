// What the front-end does for the transport of an MQTT-SN client.
#include "broker/frontend/mqttsn_handler.h"

#include "broker/access/will_author.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"
#include "tests/unit/channel/notation.h"

namespace quorate::broker::test {
namespace {

using GatewayEvents = std::vector<std::string>;

// Notes packets and callbacks in the order in which they come.
class RecordingGateway final : public GatewayTransport {
  public:
    RecordingGateway(FrontEndRig& rig, GatewayAttach mode, const std::string& more = "")
        : rig_(rig), mode_(mode), client_(&rig.front_end.open(*this, kMqttSnPolicy)) {
        send("CONNECT v5 id=c expiry=100 rm=1" + more);
    }

    // Answers its Attach with a queue of the numbers from 1 to `queued`.
    cluster::Attach attach(uint64_t queued, const cluster::GatewayResult& state = {}) {
        sent_ = rig_.command("attach");
        cluster::AttachResult result = FrontEndRig::attached(true);
        result.first_unacked = MessageNumber(1);
        result.next = MessageNumber(queued + 1);
        result.gateway = std::make_shared<cluster::GatewayResult>(state);
        rig_.answer(sent_.token, result);
        return std::get<cluster::Attach>(sent_.body());
    }
    void send(std::string_view line) {
        input_ += bytes_of(mqtt::ProtocolVersion::V5, line);
        input_.erase(0, rig_.front_end.on_input(*client_, as_bytes(input_)));
    }
    GatewayEvents take() { return std::exchange(events_, {}); }
    void finish() { rig_.front_end.on_transport_closed(*client_); }
    [[nodiscard]] broker::Client& client() { return *client_; }

    std::optional<uint32_t> sleep;
    GatewaySession session;

  private:
    GatewayAttach attach_mode() const override { return mode_; }
    bool transient() const override { return true; }
    std::optional<uint32_t> sleep_seconds() const override { return sleep; }
    void on_session(GatewaySession found) override {
        session = std::move(found);
        events_.emplace_back("session");
    }
    void on_stored(uint64_t token, StoreResult result) override {
        const char* const names[] = {" stored", " refused", " unknown"};
        events_.push_back(std::to_string(token) + names[static_cast<std::size_t>(result)]);
    }
    void on_caught_up() override { events_.emplace_back("caught up"); }

    std::byte* prepare(std::size_t size) override {
        room_.resize(size);
        return reinterpret_cast<std::byte*>(room_.data());
    }
    void commit(std::size_t size) override {
        const std::string packet = text_of(mqtt::ProtocolVersion::V5, room_.substr(0, size)).at(0);
        events_.push_back(packet.starts_with("CONNACK") ? packet.substr(0, 12) : packet);
    }
    std::size_t output_bytes() const override { return 0; }
    ByteView unread() const override { return as_bytes(input_); }
    void await_drain() override {}
    void pause_reading() override {}
    void resume_reading(bool /*again*/) override {}
    void close_after_flush() override { events_.emplace_back("close"); }
    void abort() override { events_.emplace_back("abort"); }
    PeerAddress peer() const override { return {}; }
    uint16_t listener() const override { return 0; }

    FrontEndRig& rig_;
    GatewayAttach mode_;
    GatewayEvents events_;
    FakePort::Sent sent_;
    std::string input_;
    std::string room_;
    broker::Client* client_;
};

TEST_CASE("A gateway finds its topics and its will before CONNACK, and sleeps by a commit") {
    FrontEndRig rig;
    RecordingGateway gateway(rig, GatewayAttach::Connect, " will=w:gone");
    WillAuthor author;
    author.prefix_bytes = 2;
    author.retain = true;
    const std::string author_bytes = write_author(author);
    mqtt::MessageView will;
    will.topic = "q/w";
    will.author = author_bytes;
    cluster::GatewayResult state{{{3, "a"}}, 0, {}};
    mqtt::encode_message(state.will, will);
    const cluster::Attach asked = gateway.attach(0, state);
    CHECK(asked.gateway.value().transient);
    const auto left = mqtt::decode_message(asked.will.value().message).value();
    CHECK(read_author(left.author).value().delayed);
    CHECK(gateway.take() == GatewayEvents{"session", "CONNACK 0x00"});
    CHECK(gateway.session.topics.at(0).name == "a");
    CHECK(gateway.session.will.value().topic == "w");
    CHECK(gateway.session.will.value().retain);

    gateway.sleep = 30;
    gateway.send("DISCONNECT");
    const FakePort::Sent detached = rig.command("detached");
    CHECK(std::get<cluster::Detached>(detached.body()).how == cluster::DetachHow::Asleep);
    CHECK(std::get<cluster::Detached>(detached.body()).sleep_s == 30);
    CHECK(gateway.take().empty());
    rig.answer(detached.token, {});
    CHECK(gateway.take() == GatewayEvents{"close"});
    gateway.finish();
}

TEST_CASE("Requests of a gateway are answered after their commits, in their order") {
    FrontEndRig rig;
    RecordingGateway gateway(rig, GatewayAttach::Connect);
    gateway.attach(0);
    gateway.take();
    MqttSnHandler& handler = rig.front_end.gateways();
    REQUIRE(handler.register_topic(gateway.client(), 1, {1, "a"}));
    REQUIRE(handler.update_will(gateway.client(), 2, GatewayWill{"$SYS/x", "m"}));
    REQUIRE(handler.register_topic(gateway.client(), 3, {2, "a/+"}));
    REQUIRE(handler.register_topic(gateway.client(), 4, {1, "b"}));
    REQUIRE(handler.update_will(gateway.client(), 5, std::nullopt));
    rig.turn();
    CHECK(gateway.take().empty());
    rig.answer(rig.command("register-topic").token, {});
    rig.answer(rig.command("register-topic").token, {}, cluster::AnswerCode::LimitExceeded);
    CHECK(gateway.take() == GatewayEvents{"1 stored", "2 refused", "3 refused", "4 refused"});
    const uint64_t late = rig.command("set-will").token;
    rig.clock.skip(std::chrono::seconds(11));
    rig.front_end.on_tick(rig.clock.now());
    CHECK(gateway.take() == GatewayEvents{"5 unknown"});
    rig.answer(late, {});
    rig.port->full_lanes.insert(gateway.client().session.shard);
    CHECK_FALSE(handler.register_topic(gateway.client(), 6, {2, "b"}));
    CHECK(gateway.take().empty());
    gateway.finish();
}

TEST_CASE("A woken client gets its backlog, acknowledged without delay, and nothing later") {
    FrontEndRig rig(FrontEndRig::anonymous(), true);
    RecordingGateway gateway(rig, GatewayAttach::Wake);
    CHECK(gateway.attach(2).gateway.value().wake);
    gateway.take();
    rig.deliver(1, mqtt::QoS::AtMostOnce, "zero");
    CHECK(gateway.take() == GatewayEvents{"PUBLISH t zero qos=0"});
    const FakePort::Sent ack = rig.command("ack");
    CHECK(ack.token == cluster::without_ack_delay(ack.token));
    rig.deliver(2, mqtt::QoS::AtLeastOnce, "one");
    CHECK(gateway.take() == GatewayEvents{"PUBLISH t one qos=1 id=3"});
    gateway.send("PUBACK 3");
    CHECK(gateway.take() == GatewayEvents{"caught up"});
    rig.deliver(3, mqtt::QoS::AtMostOnce, "later");
    CHECK(gateway.take().empty());
    gateway.finish();
}

TEST_CASE("A woken client catches up when the rest of its backlog is gone") {
    FrontEndRig rig;
    RecordingGateway gateway(rig, GatewayAttach::Wake);
    SECTION("there is none") {
        gateway.attach(0);
    }
    SECTION("a later message says so") {
        gateway.attach(2);
        rig.deliver(3, mqtt::QoS::AtMostOnce, "later", 0, 1);
    }
    SECTION("it asks the shard") {
        gateway.attach(2);
        rig.answer(rig.command("ack").token,
                   cluster::AckResult{MessageNumber(2), MessageNumber(3)});
        rig.answer(rig.command("ack").token, cluster::AckResult{MessageNumber(3), MessageNumber(3)},
                   cluster::AnswerCode::Duplicate);
    }
    CHECK(gateway.take() == GatewayEvents{"session", "CONNACK 0x00", "caught up"});
    gateway.finish();
}

TEST_CASE("Wake-ups do not count as flapping") {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.connects = 1;
    options.connects_period = std::chrono::minutes(1);
    FrontEndRig rig(options);
    for (int i = 0; i < 3; ++i) {
        RecordingGateway gateway(rig, GatewayAttach::Wake);
        gateway.attach(0);
        CHECK(gateway.take().at(1) == "CONNACK 0x00");
        gateway.finish();
        rig.answer(rig.command("detached").token, {});
    }
}

}  // namespace
}  // namespace quorate::broker::test
