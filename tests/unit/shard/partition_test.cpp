// The sessions of connectors in the state machine: partitions, queued QoS 0, large limits, and
// what their streams and wills rely on.
#include <string>
#include <vector>

#include "proto/base/hash.h"
#include "proto/mqtt/publisher.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::testing {
namespace {

struct PartitionScene {
    static ShardOptions options() {
        ShardOptions made;
        made.queue_messages_max = 10;
        return made;
    }

    explicit PartitionScene(const QueueLimits& limits) {
        attach.client_id = "$connector/sink/0";
        attach.session_expiry_s = kNeverExpires;
        attach.receive_maximum = 10;
        attach.connection.incarnation = Harness::default_lane().incarnation;
        attach.queue_limits = limits;
        connect();
    }
    const Answer& run(const CommandBody& body) {
        harness.apply(harness.header(), body);
        return harness.actions.answers.back();
    }
    void connect() { session = std::get<AttachResult>(run(attach).result); }
    void lose_connection() {
        run(Detached{session.session, session.epoch, DetachHow::Lost, {}, {}});
    }
    ReplayId subscribe(mqtt::QoS qos) {
        Subscribe body{session.session, session.epoch, {{"#", qos}}};
        body.requests[0].replay = true;
        return std::get<SubscribeResult>(run(body).result).filters.at(0).replay;
    }
    std::vector<std::string> queued_topics() {
        std::vector<std::string> topics;
        const auto take = [&topics](const QueueEntryView& entry) {
            topics.emplace_back(entry.message.topic);
            return true;
        };
        REQUIRE(harness.state().read_queue(session.session, {}, 100, UINT64_MAX, {}, take).ok());
        return topics;
    }

    Harness harness{options()};
    Attach attach;
    AttachResult session;
};

constexpr QueueLimits kSecondOfThree{1000, 1U << 20U, QueuePolicy::Reject, 1, 3, true};

TEST_CASE("The index pages through the sessions that match a topic, also partitions and members") {
    PartitionScene scene(kSecondOfThree);
    scene.subscribe(mqtt::QoS::AtLeastOnce);
    std::vector<SessionId> expected{scene.session.session};
    scene.attach.queue_limits = {};
    std::string client_id(scene.attach.client_id);
    for (const std::string filter :
         {"b", "a/+", "$share/g/a/#", "a/b", "$share/g/c", "a/+", "$share/h/+/b", "c"}) {
        scene.attach.client_id = client_id += "x";
        scene.connect();
        scene.run(Subscribe{
            scene.session.session, scene.session.epoch, {{filter, mqtt::QoS::AtLeastOnce}}});
        if (filter != "b" && !filter.ends_with('c')) expected.push_back(scene.session.session);
    }
    for (const uint32_t max : {1U, 2U, 100U}) {
        std::vector<SessionId> found;
        for (std::size_t got = max; got == max;) {
            const std::vector<SessionId> page = scene.harness.state().matching_sessions(
                "a/b", found.empty() ? SessionId() : found.back(), max);
            found.insert(found.end(), page.begin(), page.end());
            got = page.size();
        }
        CHECK(found == expected);
    }
}

TEST_CASE("A partition takes only its topics: queued, live and retained") {
    QueueLimits limits = kSecondOfThree;
    limits.queue_qos0 = false;
    PartitionScene scene(limits);
    const ReplayId replay = scene.subscribe(mqtt::QoS::AtLeastOnce);
    std::vector<std::string> own;
    std::vector<std::string> live;
    std::vector<std::string> messages;
    for (char name = 'a'; name <= 'p'; ++name) {
        const std::string topic(1, name);
        if (hash64(topic) % 3 == 1) own.push_back(topic);
        scene.run(Enqueue{messages.emplace_back(flat(topic, "m")), {}, {}});
        scene.harness.state().match(topic, 0,
                                    [&](const MatchedSession&) { live.push_back(topic); });
        CHECK(scene.harness.state().subscribers(topic).size() == (hash64(topic) % 3 == 1 ? 1 : 0));
    }
    REQUIRE_FALSE(own.empty());
    CHECK(live == own);
    CHECK(scene.queued_topics().empty());  // live messages wait for the retained ones
    scene.run(
        Replay{scene.session.session, "#", replay, {}, {messages.begin(), messages.end()}, {}});
    own.insert(own.end(), live.begin(), live.end());
    CHECK(scene.queued_topics() == own);
}

TEST_CASE("Retained QoS 0 is queued only under a subscription of QoS 1 or 2") {
    for (const mqtt::QoS qos : {mqtt::QoS::AtMostOnce, mqtt::QoS::ExactlyOnce}) {
        PartitionScene scene({1000, 1U << 20U, QueuePolicy::Reject, 0, 1, true});
        const std::string message = flat("t", "m", mqtt::QoS::AtMostOnce, true);
        scene.run(Replay{scene.session.session, "#", scene.subscribe(qos), {}, {message}, {}});
        const bool promoted = qos != mqtt::QoS::AtMostOnce;
        CHECK(scene.harness.actions.live.size() == (promoted ? 0 : 1));
        CHECK(scene.queued_topics().size() == (promoted ? 1 : 0));
    }
}

TEST_CASE("Queue limits that select nothing, or in a second way, are not read") {
    std::string bytes;
    RecordWriter out(bytes);
    kSecondOfThree.write(out);
    const auto reads = [&bytes](const std::string& selection) {
        const std::string changed = bytes.substr(0, bytes.size() - 5) + selection;
        RecordReader in(changed);
        return QueueLimits::read(in).messages_max == 1000 && in.finished();
    };
    CHECK(reads({1, 0, 3, 0, 1}));
    CHECK_FALSE(reads({3, 0, 3, 0, 1}));
    CHECK_FALSE(reads({0, 0, 0, 0, 1}));
    CHECK_FALSE(reads({0, 0, 1, 0, 0}));
    CHECK_FALSE(reads({1, 0, 3, 0, 2}));
}

TEST_CASE("The largest limits replace the shard's, and yield to a node's budget", "[G11]") {
    for (const QueuePolicy policy : {QueuePolicy::DropOldest, QueuePolicy::DropNewest,
                                     QueuePolicy::Reject, QueuePolicy::Pace}) {
        INFO("policy " << static_cast<int>(policy));
        PartitionScene scene({1U << 24U, uint64_t{1} << 42U, policy});
        const ReplayId replay = scene.subscribe(mqtt::QoS::AtLeastOnce);
        scene.run(Replay{scene.session.session, "#", replay, {}, {}, {}});
        const std::string message = flat("t", "m");
        for (int i = 0; i < 50; ++i)
            scene.run(Enqueue{message, {}, {}});
        const SessionId id = scene.session.session;
        const auto view = [&] { return scene.harness.state().session(id).value_or(SessionView{}); };
        CHECK(view().queued == 50);
        CHECK(view().queue_limits == QueueLimits{12'000'000, uint64_t{1} << 42U, policy});
        scene.run(Evict{id, scene.session.epoch});
        scene.run(CapQueue{id, {}, 20});
        scene.run(TrimQueue{id, scene.session.epoch, scene.harness.state().trim_point(id, 20)});
        const bool rejects = policy == QueuePolicy::Reject;
        CHECK(view().queued == (rejects ? 50 : 20));
        CHECK(view().dropped == (rejects ? 0 : 30));
        CHECK(view().evicted == (policy == QueuePolicy::Pace));
        const Answer& next = scene.run(Enqueue{message, {}, {}});
        CHECK(std::get<EnqueueResult>(next.result).rejected == (rejects ? 1 : 0));
    }
}

TEST_CASE("A session ID is not used again after its session has ended and the shard restarted") {
    PartitionScene scene(kSecondOfThree);
    const AttachResult first = scene.session;
    scene.lose_connection();
    scene.run(EndSession{scene.attach.client_id});
    scene.harness.restart();
    scene.connect();
    CHECK(scene.session.session > first.session);
    CHECK(scene.run(Ack{first.session, first.epoch, {}}).code == AnswerCode::StaleEpoch);
}

TEST_CASE("The next connection waits for a trusted will, also after a restart", "[G5]") {
    PartitionScene scene(kSecondOfThree);
    scene.lose_connection();
    mqtt::MessageView will;
    will.topic = "state";
    will.author = mqtt::kTrustedAuthor;
    will.publisher = mqtt::publisher_of(scene.attach.client_id, "");
    std::string bytes;
    mqtt::encode_message(bytes, will);
    scene.attach.will = WillRequest{bytes, 0};
    scene.connect();
    scene.lose_connection();
    scene.harness.restart();
    scene.connect();
    CHECK(scene.harness.state().will_unfinished(scene.session.session));
}

}  // namespace
}  // namespace quorate::cluster::testing
