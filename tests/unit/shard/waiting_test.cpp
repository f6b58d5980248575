// Delayed messages and commands to devices in one shard.
#include <vector>

#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::testing {
namespace {

struct WaitingScene : Harness {
    AttachResult connect(std::optional<WillRequest> will = {}, uint32_t expiry_s = 600) {
        Attach attach;
        attach.client_id = "pump";
        attach.session_expiry_s = expiry_s;
        attach.receive_maximum = 1;
        attach.will = will;
        attach.connection.incarnation = default_lane().incarnation;
        apply(header(), attach);
        return std::get<AttachResult>(actions.answers.back().result);
    }
    void leave(const AttachResult& device, DetachHow how = DetachHow::Lost) {
        apply(header(), Detached{device.session, device.epoch, how, {}, {}});
    }
    BodyId command(std::string_view topic, const ReceiptAudience& audience = {},
                   bool fits_qos = true) {
        apply(header(), SendToDevice{"pump", false, flat(topic, "stop", mqtt::QoS::ExactlyOnce),
                                     audience, fits_qos});
        REQUIRE(actions.answers.back().code == AnswerCode::Applied);
        return state().device_commands().all().rbegin()->first;
    }
    // The payloads in the outbox for the owners of topics.
    std::vector<std::string> published() {
        std::vector<std::string> payloads;
        const auto note = [&](const OutboxEntryView& each) {
            payloads.emplace_back(each.message.payload);
        };
        REQUIRE(state().outbox_window({OutboxTargetKind::Topic, {}, {}}, {}, 99, now, note).ok());
        return payloads;
    }
    void release_at(uint64_t ms) {
        now = ClusterTime(ms);
        apply(leader_header(), ReleaseDelayed{9});
    }
};
using WaitingPayloads = std::vector<std::string>;

TEST_CASE("A cancelled command is purged and has one receipt", "[G19]") {
    WaitingScene scene;
    const AttachResult device = scene.connect();
    const BodyId sent = scene.command("a");
    const BodyId waiting = scene.command("a", {flat("receipts", "{")});
    const BodyId other = scene.command("a");
    for (int times = 0; times < 2; ++times)
        scene.apply(Harness::leader_header(), CancelDeviceCommands{{waiting, sent, BodyId(99)}});
    CHECK(scene.published() == WaitingPayloads{R"({,"outcome":"dropped","reason":"purged"})"});
    CHECK(scene.state().counters().dropped.total() == 1);
    CHECK(scene.state().device_commands().find(sent) != nullptr);
    CHECK(scene.state().device_commands().find(other) != nullptr);
    CHECK(scene.state().session(device.session)->queued == 2);
}

TEST_CASE("The command of a clean session cannot be cancelled", "[G19]") {
    WaitingScene scene;
    scene.connect({}, 0);
    const BodyId sent = scene.command("a");
    scene.apply(Harness::leader_header(), CancelDeviceCommands{{sent}});
    CHECK(scene.state().device_commands().find(sent) != nullptr);
}

TEST_CASE("A command is queued at the QoS of the device's subscription", "[G19]") {
    using enum mqtt::QoS;
    WaitingScene scene;
    const AttachResult device = scene.connect();
    scene.apply(
        scene.header(),
        Subscribe{device.session,
                  device.epoch,
                  {{"low/#", AtMostOnce}, {"low/high", AtLeastOnce}, {"$share/g/#", AtMostOnce}}});
    scene.leave(device);
    scene.command("low/a");
    scene.command("low/a", {flat("receipts", "{")});
    scene.command("low/high");
    scene.command("unsubscribed");
    scene.command("low/a", {}, false);
    std::vector<mqtt::QoS> queued;
    const auto note = [&queued](const QueueEntryView& each) {
        queued.push_back(each.message.qos);
        return true;
    };
    REQUIRE(scene.state().read_queue(device.session, {}, 9, UINT64_MAX, scene.now, note).ok());
    CHECK(queued == std::vector{AtMostOnce, AtLeastOnce, AtLeastOnce, ExactlyOnce, ExactlyOnce});
}

TEST_CASE("A delayed message's key is in its answer, also when it is resent", "[G20]") {
    WaitingScene scene;
    const std::string message = flat("t", "late");
    const CommandHeader header = scene.header();
    for (const AnswerCode code : {AnswerCode::Applied, AnswerCode::Duplicate}) {
        scene.apply(header, Delay{message, 5});
        const Answer& answer = scene.actions.answers.back();
        CHECK(answer.code == code);
        CHECK(scene.state().delayed().all().contains(std::get<DelayResult>(answer.result).key));
    }
    CHECK(scene.state().counts().delayed == 1);
}

TEST_CASE("A delayed will waits from when it is due, and leaves once", "[G20]") {
    const std::string will = flat("t", "gone");
    for (const uint32_t expiry_s : {0U, 600U}) {
        WaitingScene scene;
        const AttachResult device = scene.connect(WillRequest{will, 0, 5}, expiry_s);
        scene.restart();
        scene.now = ClusterTime(10'000);
        scene.leave(device);
        scene.leave(scene.connect(WillRequest{will, 0, 5}, expiry_s), DetachHow::Normal);
        scene.restart();
        scene.release_at(15'000);
        CHECK(scene.published().empty());
        scene.release_at(15'001);
        scene.release_at(99'000);
        CHECK(scene.published() == WaitingPayloads{"gone"});
    }
}

TEST_CASE("A rule's delayed output waits once, however often it is forwarded", "[G20][R-15]") {
    WaitingScene scene;
    const AttachResult rule = scene.connect();
    scene.apply(scene.header(),
                Subscribe{rule.session, rule.epoch, {{"in", mqtt::QoS::AtLeastOnce}}});
    scene.apply(scene.header(), Enqueue{flat("in", "x"), {}, {}});
    const std::string late = flat("out", "late");
    const std::string soon = flat("out", "soon");
    const Command forward{
        scene.header(),
        Forward{rule.session, rule.epoch, {MessageNumber(1)}, {late, soon}, {2, 0}}};
    CHECK(scene.state().adds_delayed(forward).has_value());
    for (int times = 0; times < 2; ++times)
        scene.apply(forward.header, forward.body);
    CHECK_FALSE(scene.state().adds_delayed(forward).has_value());
    scene.release_at(3000);
    CHECK(scene.published() == WaitingPayloads{"soon"});
    scene.release_at(3001);
    CHECK(scene.published() == WaitingPayloads{"soon", "late"});
}

}  // namespace
}  // namespace quorate::cluster::testing
