#include "broker/frontend/sessionless_publisher.h"

#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"
#include "tests/unit/channel/notation.h"

namespace quorate::broker::test {
namespace {

using Reasons = std::vector<mqtt::ReasonCode>;

class RecordingPublisher final : public SessionlessPublisher {
  public:
    explicit RecordingPublisher(FrontEndRig& rig, ClientPolicy policy = {},
                                std::unique_ptr<const Proof> proof = nullptr)
        : SessionlessPublisher(rig.front_end, &rig.status.publish_api) {
        open(policy, std::move(proof));
        begin_login("p");
        finish_login();
    }

    void send(std::string_view line) {
        packet() = bytes_of(mqtt::ProtocolVersion::V5, line);
        REQUIRE(feed());
    }
    Reasons take() {
        read_acks();
        return std::exchange(reasons_, {});
    }
    using SessionlessPublisher::take_rate;

    PeerAddress peer() const override { return {}; }
    uint16_t listener() const override { return 0; }

  private:
    void on_ack(const mqtt::Ack& ack) override { reasons_.push_back(ack.reason); }

    Reasons reasons_;
};

std::unique_ptr<Proof> proof_named(std::string user) {
    auto proof = std::make_unique<Proof>();
    proof->username = std::move(user);
    return proof;
}

}  // namespace

TEST_CASE("A sessionless publisher is acknowledged without a command to a shard") {
    FrontEndRig rig;
    RecordingPublisher publisher(rig);
    REQUIRE(publisher.state() == SessionlessPublisher::State::Ready);
    CHECK(rig.front_end.clients() == 1);
    publisher.send("PUBLISH a x qos=1 id=5");
    CHECK(publisher.take() == Reasons{mqtt::ReasonCode::NoMatchingSubscribers});
    publisher.close();
    CHECK(rig.front_end.clients() == 0);
    CHECK(rig.no_command());
}

TEST_CASE("A sessionless publisher authenticates unless it is given a proof") {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.anonymous_at = {false};
    FrontEndRig rig(options);
    RecordingPublisher anonymous(rig);
    CHECK(anonymous.state() == SessionlessPublisher::State::Ended);
    CHECK(anonymous.end_cause().reason == mqtt::ReasonCode::NotAuthorized);
    RecordingPublisher named(rig, {}, proof_named("ann"));
    CHECK(named.state() == SessionlessPublisher::State::Ready);
    CHECK(named.client().principal().username == "ann");
    CHECK_FALSE(named.client().policy().trusted);
    anonymous.close();
    named.close();
}

TEST_CASE("A drain ends a sessionless publisher only if it is counted") {
    FrontEndRig rig;
    RecordingPublisher counted(rig);
    RecordingPublisher internal(rig, kInternalPolicy, proof_named(""));
    CHECK(rig.front_end.clients() == 1);
    rig.front_end.disconnect_all(mqtt::ReasonCode::ServerShuttingDown, "stopping");
    CHECK(counted.state() == SessionlessPublisher::State::Ended);
    CHECK(internal.state() == SessionlessPublisher::State::Ready);
    counted.close();
    internal.close();
    CHECK(rig.front_end.clients() == 0);
}

TEST_CASE("Sessionless publishers of one user share its publish rate") {
    FrontEndOptions options = FrontEndRig::anonymous();
    options.publish_rate = 1;
    FrontEndRig rig(options);
    RecordingPublisher first(rig, {}, proof_named("ann"));
    RecordingPublisher second(rig, {}, proof_named("ann"));
    RecordingPublisher other(rig, {}, proof_named("bob"));
    CHECK(first.take_rate({}, true));
    CHECK_FALSE(second.take_rate({}, true));
    CHECK(other.take_rate({}, true));
    for (RecordingPublisher* each : {&first, &second, &other})
        each->close();
}

TEST_CASE("The late answer for a closed sessionless publisher does not reach its successor") {
    FrontEndRig rig;
    rig.port->loop_subscribes("a", 1);
    auto publisher = std::make_unique<RecordingPublisher>(rig);
    publisher->send("PUBLISH a x qos=1 id=5");
    publisher->close();
    publisher = std::make_unique<RecordingPublisher>(rig);
    publisher->send("PUBLISH a y qos=1 id=5");
    REQUIRE(rig.until([&] { return !rig.port->publishes.empty(); }));
    rig.taken(rig.port->publishes.at(0).ticket, 1);
    CHECK(publisher->take().empty());
    REQUIRE(rig.until([&] { return rig.port->publishes.size() == 2; }));
    rig.taken(rig.port->publishes.at(1).ticket, 1);
    CHECK(publisher->take() == Reasons{mqtt::ReasonCode::Success});
    publisher->close();
}

}  // namespace quorate::broker::test
