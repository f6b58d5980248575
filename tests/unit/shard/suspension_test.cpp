#include <map>
#include <set>
#include <string>
#include <vector>

#include "proto/base/environment.h"
#include "proto/mqtt/origin.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/script.h"

namespace quorate::cluster::testing::suspension_test {

using State = Suspensions::State;
using Payloads = std::vector<std::string>;

// A session that subscribes to a/#, a/x and b, with a connection that keeps to R-20.
class Reader {
  public:
    explicit Reader(const ShardOptions& options = {}) : harness(options) {
        connect();
        run_line(harness, "subscribe c1 a/#,2 a/x,2 b,2");
    }
    [[nodiscard]] static Suspensions rights(State wide, State narrow,
                                            State other = State::Allowed) {
        return {{{"a/#", {wide}}, {"a/x", {narrow}}, {"b", {other}}}, {}};
    }

    [[nodiscard]] SessionView view() { return *harness.state().session("c1"); }
    [[nodiscard]] uint64_t dropped(DropReason why) {
        return harness.state().counters().dropped[why];
    }
    AnswerCode apply(const CommandBody& body) {
        harness.apply(harness.header(), body, checked);
        return harness.actions.answers.at(0).code;
    }
    void publish(const std::string& topic, const std::string& payload,
                 mqtt::QoS qos = mqtt::QoS::AtLeastOnce, std::optional<uint32_t> expiry_s = {}) {
        apply(Enqueue{flat(topic, payload, qos, false, expiry_s), {}, {}});
    }
    void connect() {
        run_line(harness, "attach c1 rm=3");
        const auto& result = std::get<AttachResult>(harness.actions.answers.at(0).result);
        told = result.suspensions ? *result.suspensions : Suspensions();
        next = result.first_unacked;
    }
    void leave() {
        apply(Detached{
            view().id, view().epoch, DetachHow::Lost, {}, MessageNumber(next.value() - 1)});
    }
    bool tell(SuspendChange change, const Suspensions& step) {
        const bool applied =
            apply(Suspend{view().id, view().epoch, change, next, step}) == AnswerCode::Applied;
        if (applied) told = step;
        return applied;
    }
    // False: the shard has refused the release for now.
    bool want(const Suspensions& goal) {
        if (const Suspensions step = told.widened(goal); step != told)
            REQUIRE(tell(SuspendChange::Widen, step));
        const Suspensions step = told.restored(goal);
        return (step == told || tell(SuspendChange::Restore, step)) &&
               (goal == told || tell(SuspendChange::Lapse, goal));
    }
    // Takes the next message or hands it back. False: the queue has none.
    bool read_one() {
        std::optional<mqtt::Message> message;
        const auto take = [&](const QueueEntryView& entry) {
            message.emplace(entry.message);
            next = entry.number.next();
            return false;
        };
        REQUIRE(harness.state().read_queue(view().id, next, 1, ~0ULL, harness.now, take).ok());
        if (!message) return false;
        const MessageNumber number(next.value() - 1);
        const mqtt::MessageView read = message->view();
        if (told.withholds(read.topic)) {
            std::string bytes;
            mqtt::encode_message(bytes, read);
            REQUIRE(apply(SetAside{view().id, view().epoch, number, bytes}) == AnswerCode::Applied);
            return true;
        }
        got[std::string(read.topic)].emplace_back(read.payload);
        Ack ack{view().id, view().epoch, {{number, AckKind::Puback}}};
        if (read.qos == mqtt::QoS::ExactlyOnce)
            ack.items = {{number, AckKind::PubrecOk}, {number, AckKind::Pubcomp}};
        apply(ack);
        return true;
    }
    void read_all() {
        while (read_one()) {
        }
    }
    void pass(uint64_t ms) {
        harness.now = ClusterTime(harness.now.value() + ms);
        harness.apply(Harness::leader_header(), Tick{}, checked);
    }

    Harness harness;
    Suspensions told;
    MessageNumber next;
    std::map<std::string, Payloads> got;
    bool checked = true;
};

const Suspensions kAllowed = Reader::rights(State::Allowed, State::Allowed);
const Suspensions kSuspended = Reader::rights(State::Suspended, State::Suspended);

TEST_CASE("Whatever is suspended and restored, each topic arrives once and in order", "[R-20]") {
    for (uint64_t seed = 1; seed <= 12; ++seed) {
        INFO("seed " << seed);
        Random random(seed);
        Reader reader;
        std::map<std::string, Payloads> sent;
        Suspensions goal = kAllowed;
        const auto state = [&] { return random.below(2) == 0 ? State::Suspended : State::Allowed; };
        for (int step = 0; step < 400; ++step) {
            reader.checked = step % 8 == 0;
            const uint64_t choice = random.below(20);
            if (choice < 9) {
                const std::string topic = std::vector{"a/x", "a/y", "a/z", "b"}[random.below(4)];
                reader.publish(topic, sent[topic].emplace_back(std::to_string(step)),
                               static_cast<mqtt::QoS>(1 + random.below(2)));
            } else if (choice == 9) {
                reader.harness.restart();
            } else if (!reader.view().connection) {
                if (choice < 13) reader.connect();
            } else if (choice == 10) {
                reader.leave();
            } else if (choice == 11) {
                goal = Reader::rights(state(), state(), state());
                if (state() == State::Suspended) goal.topics["a/z"] = {State::Suspended};
            } else {
                (void)reader.want(goal);
                (void)reader.read_one();
            }
        }
        if (!reader.view().connection) reader.connect();
        reader.read_all();
        REQUIRE(reader.want(kAllowed));
        reader.read_all();
        CHECK(reader.got == sent);
        CHECK(reader.harness.state().counters().dropped.total() == 0);
        CHECK(reader.harness.state().usage().index == 0);
        CHECK(reader.harness.state().usage().disk == 0);
    }
}

TEST_CASE("A long backlog returns in steps, and no newer message overtakes it", "[R-20]") {
    Reader reader;
    reader.checked = false;
    REQUIRE(reader.want(kSuspended));
    Payloads sent;
    for (int number = 0; number < 4200; ++number) {
        reader.publish("a/x", sent.emplace_back(std::to_string(number)));
        REQUIRE(reader.harness.actions.long_queues.empty());
    }
    REQUIRE(reader.want(kAllowed));
    CHECK(reader.harness.state().queue_status(reader.view().id)->messages == 4096);
    reader.harness.restart();
    reader.publish("a/x", sent.emplace_back("new"));
    reader.pass(1);
    reader.read_all();
    CHECK(reader.got["a/x"] == sent);
}

TEST_CASE("A lapse drops only its own messages, and counts them as denied", "[R-20][G9]") {
    Reader reader;
    REQUIRE(reader.want(Reader::rights(State::Suspended, State::Suspended, State::Suspended)));
    for (const char* topic : {"a/x", "a/y", "a/y", "b"})
        reader.publish(topic, "m");
    reader.pass(5000);
    reader.leave();
    reader.connect();
    CHECK(reader.told.filters.at("b").since_ms == -5000);
    REQUIRE(reader.want(Reader::rights(State::Lapsed, State::Allowed, State::Suspended)));
    reader.read_all();
    CHECK(reader.got == std::map<std::string, Payloads>{{"a/x", {"m"}}});
    CHECK(reader.dropped(DropReason::Denied) == 2);
    CHECK(reader.view().queued == 1);
    run_line(reader.harness, "detached c1 lost");
    reader.apply(EndSession{"c1"});
    CHECK(reader.dropped(DropReason::SessionEnded) == 1);
}

TEST_CASE("Suspended messages share the queue's limit, and give way to other topics", "[R-20]") {
    ShardOptions options;
    options.queue_messages_max = 4;
    options.queue_full = QueuePolicy::Pace;
    Reader reader(options);
    REQUIRE(reader.want(kSuspended));
    for (const char* payload : {"1", "2", "3", "4", "5"})
        reader.publish("a/x", payload);
    reader.publish("b", "other");
    CHECK(reader.view().queued == 4);
    CHECK_FALSE(reader.view().evicted);
    CHECK(reader.dropped(DropReason::QueueMessages) == 2);
    REQUIRE(reader.want(kAllowed));
    reader.read_all();
    CHECK(reader.got ==
          std::map<std::string, Payloads>{{"a/x", {"3", "4", "5"}}, {"b", {"other"}}});
}

TEST_CASE("A queue that refuses counts its suspended messages, and drops none", "[R-20]") {
    ShardOptions options;
    options.queue_messages_max = 2;
    options.queue_full = QueuePolicy::Reject;
    Reader reader(options);
    REQUIRE(reader.want(kSuspended));
    for (const char* payload : {"1", "2", "3"})
        reader.publish("a/x", payload);
    CHECK(std::get<EnqueueResult>(reader.harness.actions.answers.at(0).result).rejected == 1);
    REQUIRE(reader.want(kAllowed));
    reader.read_all();
    CHECK(reader.got["a/x"] == Payloads{"1", "2"});
}

TEST_CASE("Suspended messages are accounted for, and are trimmed, expired and purged", "[R-20]") {
    Reader reader;
    REQUIRE(reader.want(kSuspended));
    reader.publish("a/x", "trimmed");
    reader.publish("a/x", "expired", mqtt::QoS::AtLeastOnce, 1);
    reader.publish("a/y", "purged");
    ShardState& state = reader.harness.state();
    HoldingCursor cursor;
    std::vector<Holding> holdings;
    (void)state.holdings(cursor, 100, holdings);
    REQUIRE(holdings.size() == 1);
    CHECK(holdings[0].messages == 3);
    CHECK(holdings[0].index == state.usage().index);
    CHECK(holdings[0].disk == state.usage().disk);

    reader.leave();
    const SessionView away = reader.view();
    reader.apply(TrimQueue{away.id, away.epoch, state.trim_point(away.id, 2)});
    CHECK(reader.dropped(DropReason::QueueBudget) == 1);
    reader.pass(6000);
    CHECK(reader.dropped(DropReason::Expired) == 1);
    CHECK(state.purgeable(away.id) == 1);
    reader.apply(PurgeQueue{away.id, away.next});
    CHECK(reader.dropped(DropReason::Purged) == 1);
    CHECK(state.usage().disk == 0);
}

TEST_CASE("A QoS 2 message that may have been sent is not set aside", "[R-20][R-6]") {
    Reader reader;
    reader.publish("a/x", "m", mqtt::QoS::ExactlyOnce);
    reader.next = MessageNumber(2);
    reader.leave();
    reader.connect();
    REQUIRE(reader.want(kSuspended));
    CHECK(reader.apply(SetAside{reader.view().id, reader.view().epoch, MessageNumber(1),
                                flat("a/x", "m", mqtt::QoS::ExactlyOnce)}) == AnswerCode::NotFound);
}

TEST_CASE("A release waits for what is still to be handed back, and so does its repeat",
          "[R-20][R-3]") {
    Reader reader;
    reader.publish("a/x", "1");
    reader.publish("a/x", "2");
    REQUIRE(reader.want(kSuspended));
    REQUIRE(reader.read_one());
    const auto twice = [&] {
        const CommandHeader header = reader.harness.header();
        std::vector<AnswerCode> codes;
        for (int time = 0; time < 2; ++time) {
            reader.harness.apply(header, Suspend{reader.view().id, reader.view().epoch,
                                                 SuspendChange::Restore, reader.next, kAllowed});
            codes.push_back(reader.harness.actions.answers.at(0).code);
        }
        return codes;
    };
    CHECK(twice() == std::vector{AnswerCode::NotFound, AnswerCode::NotFound});
    REQUIRE(reader.read_one());
    CHECK(twice() == std::vector{AnswerCode::Applied, AnswerCode::Duplicate});
}

}  // namespace quorate::cluster::testing::suspension_test
