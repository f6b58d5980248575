// What the leader of a shard does for the sessions of connectors: QoS 0 that is queued, the age of
// a queue, and their wills.
#include <string>
#include <vector>

#include "cluster/runtime/node_look.h"
#include "tests/unit/router/led_shard.h"

namespace quorate::cluster::testing {
namespace {

using Payloads = std::vector<std::string>;

AttachResult attach_promoting(LedShard& shard, std::string_view client) {
    Attach body;
    body.client_id = client;
    body.session_expiry_s = kNeverExpires;
    body.connection = Node::connection(100);
    body.queue_limits = QueueLimits{1000, 1U << 20U, QueuePolicy::Reject, 0, 1, true};
    const AttachResult session = std::get<AttachResult>(shard.answers[shard.ask(body)].result);
    shard.ask(subscribe_to(session, "t"));
    return session;
}

ShardOptions promoting_options(uint64_t bytes_max = 1U << 20U) {
    ShardOptions options;
    options.promoted_bytes_max = bytes_max;
    return options;
}

void publish_qos0(LedShard& shard, const Payloads& payloads) {
    mqtt::MessageView message;
    message.topic = "t";
    message.origin = "origin";
    for (const std::string& payload : payloads) {
        message.payload = payload;
        shard.runner().publish_live(message);
    }
}

Payloads promoted_for(const LedShard& shard, const AttachResult& session) {
    Payloads payloads;
    const auto take = [&payloads](const QueueEntryView& entry) {
        CHECK(entry.message.qos == mqtt::QoS::AtLeastOnce);
        CHECK(entry.message.origin == "origin");
        payloads.emplace_back(entry.message.payload);
        return true;
    };
    REQUIRE(shard.state().read_queue(session.session, {}, 100, UINT64_MAX, {}, take).ok());
    return payloads;
}

TEST_CASE("QoS 0 is queued once for each session that asks for it, and stays live for others") {
    LedShard shard(nullptr, 1, promoting_options());
    const AttachResult attached = attach_promoting(shard, "attached");
    const AttachResult away = attach_promoting(shard, "away");
    shard.ask(Detached{away.session, away.epoch, DetachHow::Normal, {}, {}});
    const AttachResult ordinary = shard.attach("ordinary");
    shard.ask(subscribe_to(ordinary, "t"));
    publish_qos0(shard, {"1", "2", "3"});
    std::vector<SessionId> live;
    for (int turn = 0; turn < 3; ++turn) {
        shard.turn();
        for (const auto& parcel : shard.node().to_loop)
            parcel->deliveries.for_each(
                [&](const DeliveryView& one) { live.push_back(one.session); });
    }
    CHECK(live == std::vector<SessionId>(3, ordinary.session));
    CHECK(promoted_for(shard, attached) == Payloads{"1", "2", "3"});
    CHECK(promoted_for(shard, away) == Payloads{"1", "2", "3"});
    CHECK(promoted_for(shard, ordinary).empty());
    CHECK(shard.runner().counted().offline_qos0 == 0);
}

TEST_CASE("A sleeper queues QoS 0 as it is, and finds its will when it wakes", "[R-11]") {
    LedShard shard(nullptr, 1, promoting_options());
    const std::string will = flat("will", "gone");
    Attach body;
    body.client_id = "sleeper";
    body.session_expiry_s = 100;
    body.connection = Node::connection(100);
    body.will = WillRequest{will, 0};
    body.gateway = GatewayRequest{};
    const AttachResult session = std::get<AttachResult>(shard.answers[shard.ask(body)].result);
    shard.ask(subscribe_to(session, "t"));
    publish_qos0(shard, {"live"});
    shard.ask(Detached{session.session, session.epoch, DetachHow::Asleep, {}, {}, 60});
    publish_qos0(shard, {"1", "2"});
    shard.settle();
    body.will.reset();
    body.gateway = GatewayRequest{.wake = true};
    const AttachResult woken = std::get<AttachResult>(shard.answers[shard.ask(body)].result);
    CHECK(woken.next == MessageNumber(3));
    REQUIRE(woken.gateway != nullptr);
    CHECK(woken.gateway->will == will);
}

AttachResult fall_asleep(LedShard& shard, uint32_t sleep_s) {
    Attach body;
    body.client_id = "sleeper";
    body.session_expiry_s = 100;
    body.connection = Node::connection(100);
    body.gateway = GatewayRequest{};
    const AttachResult session = std::get<AttachResult>(shard.answers[shard.ask(body)].result);
    shard.ask(subscribe_to(session, "t"));
    shard.ask(Detached{session.session, session.epoch, DetachHow::Asleep, {}, {}, sleep_s});
    return session;
}

TEST_CASE("A session is named until its last promotion is answered", "[R-11]") {
    PromotionBudget budget(1000);
    const std::vector<SessionId> sleepers{SessionId(1)};
    const uint64_t token = budget.take(1).value_or(0);
    budget.name(sleepers);
    REQUIRE(budget.take(1).has_value());
    CHECK(budget.names(SessionId(1)));
    CHECK_FALSE(budget.names(SessionId(2)));
    budget.release(token);
    CHECK_FALSE(budget.names(SessionId(1)));
}

TEST_CASE("QoS 0 is not kept in memory ahead of the rest of a sleep", "[R-11]") {
    ShardOptions options = promoting_options();
    options.queue_qos0 = true;
    LedShard shard(nullptr, 1, options);
    const AttachResult session = fall_asleep(shard, 1);
    publish_qos0(shard, {"1"});
    shard.settle();
    shard.pass(std::chrono::seconds(5));
    shard.ask(Tick{});
    publish_qos0(shard, {"2"});
    shard.settle();
    CHECK(shard.runner().kept_qos0().messages() == 0);
    CHECK(shard.state().queue_status(session.session).value_or(QueueStatus{}).messages == 2);
}

TEST_CASE("QoS 0 beyond what may wait for its commit is dropped and counted", "[R-9]") {
    LedShard shard(nullptr, 1, promoting_options(250));
    const AttachResult session = attach_promoting(shard, "c");
    publish_qos0(shard, {"1", "2", "3", "4"});
    shard.settle();
    CHECK(shard.runner().counted().offline_qos0 == 2);
    const std::string large(1000, 'x');
    publish_qos0(shard, {large});
    shard.settle();
    CHECK(promoted_for(shard, session) == Payloads{"1", "2", large});
}

TEST_CASE("QoS 0 is not queued on a disk that is nearly full", "[G10]") {
    LedShard shard(nullptr, 1, promoting_options(1));
    const AttachResult session = attach_promoting(shard, "c");
    for (const uint64_t percent : {92U, 10U}) {
        shard.fill(percent);
        shard.settle();
        publish_qos0(shard, {std::to_string(percent)});
        shard.settle();
    }
    CHECK(promoted_for(shard, session) == Payloads{"10"});
    CHECK(shard.runner().counted().offline_qos0 == 1);
}

TEST_CASE("The age of a queue is that of its oldest message") {
    using std::chrono::seconds;
    LedShard shard(nullptr, 1, promoting_options());
    const AttachResult session = attach_promoting(shard, "c");
    const auto age = [&] {
        const SessionView view = shard.state().session(session.session).value_or(SessionView{});
        return look_at_session(shard.runner(), view).oldest;
    };
    for (const char* payload : {"1", "2"}) {
        publish_qos0(shard, {payload});
        shard.settle();
        shard.pass(seconds(5));
    }
    CHECK(age() == seconds(10));
    shard.ask(Ack{session.session, session.epoch, {{MessageNumber(1), AckKind::Puback}}});
    CHECK(age() == seconds(5));
    shard.ask(Ack{session.session, session.epoch, {{MessageNumber(2), AckKind::Puback}}});
    CHECK(age() == seconds(0));
}

TEST_CASE("A will of a client inside the process is not judged", "[G9]") {
    Exchange exchange(1, 1);
    Directory directory(2, [] {});
    const WillJudge nobody_may = [](const mqtt::MessageView& /*will*/) { return false; };
    WorkerRouter::Context context{exchange, directory, ShardLayout{1, 0}, WorkerId(0)};
    context.wills = &nobody_may;
    const WorkerRouter router(context);
    mqtt::MessageView will;
    will.author = "somebody";
    CHECK(router.may_publish(will) == std::optional(false));
    will.author = mqtt::kTrustedAuthor;
    CHECK(router.may_publish(will) == std::optional(true));
}

}  // namespace
}  // namespace quorate::cluster::testing
