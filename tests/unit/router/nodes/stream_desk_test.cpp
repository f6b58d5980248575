#include "cluster/worker/publish/stream_desk.h"

#include <functional>
#include <utility>

#include "cluster/stream/flat_run.h"
#include "cluster/stream/publish_stream.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

const ShardId kShard(3);
constexpr Incarnation kNode = make_incarnation(NodeId(2), 1);
constexpr PortRef kLoop{kNode, PortId(0)};
const StreamName kName{kNode, LoopId(0)};

class Host final : public StreamDeskHost {
  public:
    std::vector<StreamPublish> published;
    std::vector<std::string> payloads;
    std::vector<StreamAnswer> answers;
    std::vector<HandOverDone> done;
    std::vector<uint64_t> handed_over;  // tokens
    std::vector<uint64_t> rounds;
    std::chrono::milliseconds time{1000};
    bool leases = true;
    std::function<void()> on_distribute;

  private:
    void distribute(const StreamPublish& publish) override {
        published.push_back(publish);
        if (on_distribute) on_distribute();
        payloads.emplace_back(publish.message.payload);
    }
    void pass_on(std::string_view run) override {
        for_each_series(run, [this](const Series& series) {
            series.for_each([this](const auto& message) { distribute({0, message, {}}); });
        });
    }
    void answer(const PortRef& loop, const StreamAnswer& answer) override {
        CHECK(loop == kLoop);
        answers.push_back(answer);
    }
    void answer(const HandOverDone& answer) override { done.push_back(answer); }
    void hand_over(const HandOver&, uint64_t token) override { handed_over.push_back(token); }
    [[nodiscard]] std::chrono::nanoseconds now() const override { return time; }
    [[nodiscard]] bool may_act(ShardId) const override { return leases; }
    bool confirm(ShardId, uint64_t round) override {
        rounds.push_back(round);
        return true;
    }
};

// A loop's stream, and the owner's end of it.
struct Setup {
    Host host;
    StreamDesk desk{host};
    PublishStream stream;
    bool may_act = true;
    bool witnessed = false;

    void publish(std::string_view payload, mqtt::QoS qos = mqtt::QoS::AtLeastOnce) {
        mqtt::MessageView view;
        view.topic = "t";
        view.payload = payload;
        view.qos = qos;
        std::string bytes;
        mqtt::encode_message(bytes, view);
        const SharedBytes flat(as_bytes(bytes));
        if (qos == mqtt::QoS::AtMostOnce) {
            (void)stream.add_qos0(view);
        } else {
            REQUIRE(stream.add({1, 1, false, std::chrono::hours(1), flat}));
        }
    }
    // What the stream has to send arrives.
    void carry() {
        auto out = stream.take();
        desk.arrived(kLoop, kName, {kShard, LoopId(0), out.begin, std::move(out.items)}, may_act,
                     witnessed);
    }
    // Answers go back; true when one of them was a refusal that is news to the stream.
    bool back() {
        bool refused = false;
        for (const StreamAnswer& answer : std::exchange(host.answers, {})) {
            if (answer.refused) {
                refused = stream.refused(answer.attempt) || refused;
            } else {
                stream.answered(answer.attempt, answer.number, answer.code, answer.receivers);
            }
        }
        return refused;
    }
    void all_done() {
        for (const StreamPublish& each : host.published) {
            if (each.token != 0) desk.done(each.token, 1, mqtt::ReasonCode::Success);
        }
    }
    void confirm() {
        desk.end_turn();
        for (const uint64_t round : std::exchange(host.rounds, {}))
            desk.round(kShard, round, true);
    }
};
using Payloads = std::vector<std::string>;

TEST_CASE("What comes before this node leads is refused, and comes again in order", "[R-2]") {
    Setup setup;
    setup.stream.begin(Term(1));
    setup.publish("1");
    setup.carry();
    CHECK(setup.back());
    setup.desk.lead(kShard, Term(1));
    setup.publish("2");
    setup.carry();  // not begun: nothing leaves
    CHECK(setup.host.payloads.empty());
    setup.stream.begin(Term(1));
    setup.carry();
    CHECK(setup.host.payloads == Payloads{"1", "2"});
}

TEST_CASE("A witness saves the round, but gives QoS 0 no lease", "[R-1]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.witnessed = true;
    setup.publish("1");
    setup.carry();
    setup.all_done();
    setup.desk.end_turn();
    CHECK(setup.host.answers.size() == 1);
    CHECK(setup.host.rounds.empty());

    setup.publish("q0", mqtt::QoS::AtMostOnce);
    setup.publish("2");
    setup.carry();
    setup.all_done();
    CHECK(setup.host.payloads == Payloads{"1", "2"});
    CHECK(setup.host.answers.size() == 1);
    setup.confirm();
    CHECK(setup.host.payloads == Payloads{"1", "2", "q0"});
    CHECK(setup.host.answers.size() == 2);
}

TEST_CASE("A round begins only when the destination answers without its witness", "[R-1]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    std::vector<uint64_t> asked;
    setup.host.on_distribute = [&] {
        CHECK(setup.desk.wants_witness() == kShard);
        asked.push_back(setup.desk.await_witness());
        CHECK_FALSE(setup.desk.wants_witness());
    };
    setup.publish("1");
    setup.publish("2");
    setup.carry();
    setup.desk.end_turn();
    CHECK(setup.host.rounds.empty());
    REQUIRE(asked.size() == 2);
    setup.desk.witnessed(kShard, asked[1] + 1);  // never asked for
    setup.desk.witnessed(kShard, asked[0]);
    setup.all_done();
    CHECK(setup.host.answers.size() == 1);
    setup.confirm();
    CHECK(setup.host.answers.size() == 2);
}

TEST_CASE("Nothing overtakes what was refused because the owner may not act", "[R-1][R-2]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.carry();
    setup.may_act = false;
    setup.publish("1");
    setup.carry();
    setup.may_act = true;
    setup.publish("2");
    setup.publish("q0", mqtt::QoS::AtMostOnce);
    setup.carry();
    CHECK(setup.host.payloads.empty());
    REQUIRE(setup.back());
    setup.stream.begin(Term(1));
    setup.carry();
    CHECK(setup.host.payloads == Payloads{"1", "2"});
}

TEST_CASE("A publish is answered after a round that began after it came", "[R-1]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.publish("1");
    setup.carry();
    setup.desk.end_turn();
    REQUIRE(setup.host.rounds.size() == 1);
    const uint64_t first = setup.host.rounds.at(0);
    setup.publish("2");
    setup.carry();
    setup.all_done();
    setup.desk.round(kShard, first, true);
    REQUIRE(setup.host.answers.size() == 1);
    CHECK(setup.host.answers.at(0).number == 1);
    setup.host.rounds.clear();
    setup.confirm();
    CHECK(setup.host.answers.size() == 2);
    CHECK(setup.desk.open() == 0);
    (void)setup.back();
    CHECK(setup.stream.unanswered() == 0);
}

TEST_CASE("A round that failed is begun again", "[R-1]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.publish("1");
    setup.carry();
    setup.all_done();
    setup.desk.end_turn();
    setup.desk.round(kShard, setup.host.rounds.at(0), false);
    CHECK(setup.host.answers.empty());
    setup.host.rounds.clear();
    setup.confirm();
    CHECK(setup.host.answers.size() == 1);
}

TEST_CASE("A deposed owner answers nothing that it had", "[R-1]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.publish("1");
    setup.carry();
    setup.desk.end_turn();
    setup.desk.follow(kShard);
    setup.all_done();
    setup.desk.round(kShard, setup.host.rounds.at(0), true);
    CHECK(setup.host.answers.empty());
    CHECK(setup.desk.open() == 0);
    // And takes nothing more of the attempt, also when it leads again.
    setup.desk.lead(kShard, Term(3));
    setup.publish("2");
    setup.carry();
    CHECK(setup.host.payloads == Payloads{"1"});
    CHECK(setup.back());
}

TEST_CASE("An owner that was told of a later one takes and answers nothing", "[R-0][R-1]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.publish("1");
    setup.carry();
    setup.desk.stale(kShard, Term(1));
    setup.all_done();
    setup.confirm();
    CHECK(setup.host.answers.empty());
    setup.publish("2");
    setup.carry();
    CHECK(setup.host.payloads == Payloads{"1"});
    REQUIRE(setup.back());
    setup.stream.begin(Term(1));
    setup.carry();
    CHECK(setup.host.payloads == Payloads{"1"});
    CHECK(setup.back());
}

TEST_CASE("Word of a later owner than an earlier term's is no reason to stop", "[R-0]") {
    Setup setup;
    setup.desk.lead(kShard, Term(5));
    setup.desk.stale(kShard, Term(4));
    setup.stream.begin(Term(5));
    setup.publish("1");
    setup.carry();
    CHECK(setup.host.payloads == Payloads{"1"});
}

TEST_CASE("An attempt for another term is refused", "[R-2]") {
    Setup setup;
    setup.desk.lead(kShard, Term(2));
    setup.stream.begin(Term(1));
    setup.publish("1");
    setup.carry();
    CHECK(setup.host.payloads.empty());
    CHECK(setup.back());
}

TEST_CASE("QoS 1 and 2 carry a name by which they are known again", "[R-5]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.publish("1");
    setup.publish("2", mqtt::QoS::ExactlyOnce);
    setup.publish("0", mqtt::QoS::AtMostOnce);
    setup.carry();
    setup.confirm();
    REQUIRE(setup.host.published.size() == 3);
    REQUIRE(setup.host.published.at(0).source);
    CHECK(setup.host.published.at(0).source->number == OutboxNumber(1));
    REQUIRE(setup.host.published.at(1).source);
    CHECK(setup.host.published.at(1).source->number == OutboxNumber(2));
    CHECK(setup.host.published.at(2).token == 0);
}

TEST_CASE("QoS 0 is sent only while no other leader can have been elected", "[R-1][G5]") {
    using std::chrono::milliseconds;
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.publish("a", mqtt::QoS::AtMostOnce);
    setup.publish("b", mqtt::QoS::AtMostOnce);
    setup.carry();
    CHECK(setup.host.payloads.empty());
    setup.confirm();
    CHECK(setup.host.payloads == Payloads{"a", "b"});
    setup.publish("c", mqtt::QoS::AtMostOnce);
    setup.carry();
    CHECK(setup.host.payloads == Payloads{"a", "b", "c"});
    // It stood still: another one may lead, and has sent what comes after this.
    setup.host.time += milliseconds(701);
    setup.publish("late", mqtt::QoS::AtMostOnce);
    setup.carry();
    CHECK(setup.host.payloads.size() == 3);
    setup.desk.end_turn();
    REQUIRE(setup.host.rounds.size() == 1);
    setup.desk.round(kShard, setup.host.rounds.front(), false);
    setup.desk.follow(kShard);
    CHECK(setup.host.payloads.size() == 3);
    CHECK(setup.desk.dropped() == 1);
}

TEST_CASE("QoS 0 that has waited for the lease also needs the tables of then", "[R-10]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.publish("a", mqtt::QoS::AtMostOnce);
    setup.carry();
    setup.host.leases = false;
    setup.confirm();
    CHECK(setup.host.payloads.empty());
    setup.desk.end_turn();
    CHECK(setup.host.rounds.empty());
    setup.host.leases = true;
    setup.confirm();
    CHECK(setup.host.payloads == Payloads{"a"});
}

TEST_CASE("A lease that is used is renewed before it is out, by one round at a time", "[R-1]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.publish("a", mqtt::QoS::AtMostOnce);
    setup.carry();
    setup.confirm();
    setup.desk.end_turn();
    CHECK(setup.host.rounds.empty());
    setup.host.time += std::chrono::milliseconds(400);
    setup.publish("b", mqtt::QoS::AtMostOnce);
    setup.carry();
    CHECK(setup.host.payloads == Payloads{"a", "b"});
    setup.desk.end_turn();
    setup.publish("c", mqtt::QoS::AtMostOnce);
    setup.carry();
    setup.desk.end_turn();
    CHECK(setup.host.rounds.size() == 1);
    setup.desk.round(kShard, setup.host.rounds.front(), true);
    setup.host.time += std::chrono::milliseconds(600);
    setup.publish("d", mqtt::QoS::AtMostOnce);
    setup.carry();
    CHECK(setup.host.payloads == Payloads{"a", "b", "c", "d"});
}

TEST_CASE("No more QoS 0 waits for the leader's lease than the bound", "[R-9]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    for (std::size_t i = 0; i < StreamDesk::kQos0RunsMax + 3; ++i) {
        setup.publish("x", mqtt::QoS::AtMostOnce);
        setup.publish("y", mqtt::QoS::AtMostOnce);
        setup.carry();
    }
    CHECK(setup.desk.dropped() == 6);
    setup.confirm();
    CHECK(setup.host.payloads.size() == 2 * StreamDesk::kQos0RunsMax);
}

TEST_CASE("A hand-over is done when leadership was confirmed after it came", "[R-1][R-5]") {
    Setup setup;
    HandOver item;
    item.source.stream = {ShardId(6), Generation(1), {OutboxTargetKind::Topic, kShard, {}}};
    item.source.number = OutboxNumber(9);
    CHECK_FALSE(setup.desk.arrived(item));
    setup.desk.lead(kShard, Term(1));
    REQUIRE(setup.desk.arrived(item));
    REQUIRE(setup.host.handed_over.size() == 1);
    setup.desk.done(setup.host.handed_over.at(0), 1, mqtt::ReasonCode::Success);
    CHECK(setup.host.done.empty());
    setup.confirm();
    REQUIRE(setup.host.done.size() == 1);
    CHECK(setup.host.done.at(0).source == ShardId(6));
    CHECK(setup.host.done.at(0).number == OutboxNumber(9));
    // A deposed one keeps quiet, so that the outbox comes to the next.
    REQUIRE(setup.desk.arrived(item));
    setup.desk.follow(kShard);
    setup.desk.done(setup.host.handed_over.at(1), 1, mqtt::ReasonCode::Success);
    setup.confirm();
    CHECK(setup.host.done.size() == 1);
}

TEST_CASE("A round that outlasts the lease lets go what came before it began", "[R-1]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.publish("before", mqtt::QoS::AtMostOnce);
    setup.carry();
    setup.desk.end_turn();
    setup.publish("after", mqtt::QoS::AtMostOnce);
    setup.carry();
    setup.host.time += std::chrono::seconds(1);
    setup.confirm();
    CHECK(setup.host.payloads == Payloads{"before"});
}

TEST_CASE("Retained QoS 0 does not overtake QoS 0 that waits for the lease", "[G5]") {
    Setup setup;
    setup.desk.lead(kShard, Term(1));
    setup.stream.begin(Term(1));
    setup.publish("plain", mqtt::QoS::AtMostOnce);
    mqtt::MessageView view;
    view.topic = "t";
    view.payload = "retained";
    view.retain = true;
    std::string flat;
    mqtt::encode_message(flat, view);
    REQUIRE(setup.stream.add({1, 0, true, std::chrono::hours(1), SharedBytes(as_bytes(flat))}));
    setup.carry();
    CHECK(setup.host.payloads == Payloads{"plain", "retained"});
}

TEST_CASE("A message above the window of its stream leaves room for others", "[R-9]") {
    PublishStream stream;
    PublishStream::Publish publish;
    publish.message = SharedBytes(as_bytes(std::string(StreamWindow().bytes_max + 1, 'x')));
    REQUIRE(stream.add(std::move(publish)).has_value());
    CHECK_FALSE(stream.full());
    CHECK(stream.bytes() < StreamWindow().bytes_max / 2);
}

}  // namespace
}  // namespace quorate::cluster
