// Long, because each kind of destination and each way to end is a schedule of its own.
#include "cluster/worker/publish/owner.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "cluster/stream/flat_run.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

constexpr PortRef kLoop = local_port(PortId(0));

// Writes down what the owner asks for. One list for all, since order between kinds matters.
class FakeHost final : public OwnerHost {
  public:
    Destinations destinations;  // of every topic
    std::vector<std::string> log;
    std::map<std::string, uint64_t> tokens;  // of the newest operation, by payload
    std::vector<std::optional<OutboxSource>> sources;
    std::vector<std::optional<OutboxSource>> retain_sources;
    std::vector<Retain::Refusal> refusals;
    uint64_t dropped = 0;
    bool lasting_refusals = false;
    bool later_owner = false;
    std::set<uint64_t> had;  // the numbers of sources that this node's loops filter
    bool retained_full = false;
    bool live_waits = false;
    bool cut_off = false;           // the match, unless asked for whole
    std::optional<ShardId> silent;  // has so much unanswered that it gets no more
    bool in_cluster = false;
    bool may_begin_round = true;
    std::vector<std::function<void(bool)>> rounds;

    // What was asked since the last call.
    std::vector<std::string> take() { return std::exchange(log, {}); }

  private:
    bool match(std::string_view /*topic*/, Destinations& out, bool whole) override {
        out = destinations;
        return whole || !cut_off;
    }
    bool may_retain(const mqtt::MessageView& /*message*/, bool /*accepted*/) override {
        return !retained_full;
    }
    bool refusals_last(ShardId) override { return lasting_refusals; }
    bool fenced(ShardId, Incarnation node) override { return node == Incarnation(7); }
    bool may_enqueue(ShardId shard) override { return shard != silent; }
    void enqueue(ShardId shard, uint64_t token, const Enqueue& body, ShardId /*of*/) override {
        note("enqueue " + std::to_string(shard.value()), token, body.message);
        sources.push_back(body.source);
    }
    void retain(ShardId /*shard*/, uint64_t token, const Retain& body) override {
        note("retain", token, body.message);
        retain_sources.push_back(body.source);
        refusals.push_back(body.refusal);
    }
    void to_group(const GroupRoute& group, Ticket ticket, const SharedBytes& flat,
                  const OutboxSource* source) override {
        note("group " + group.group, ticket, flat.text());
        sources.push_back(source == nullptr ? std::nullopt : std::optional(*source));
    }
    void to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message,
                 const OutboxSource* /*source*/) override {
        note("loop " + std::to_string(loop.value()), ticket, message);
    }
    void pass_to_loops(uint64_t loops, const Series& series) override {
        if (loops != 0) note_run("loops " + std::to_string(loops), series.bytes);
    }
    void pass_on(Incarnation node, std::string_view run, ShardId of) override {
        note_run("node " + std::to_string(node.value()) + " of " + std::to_string(of.value()), run);
    }
    bool first_time(const OutboxSource& source) override {
        return had.insert(source.number.value()).second;
    }
    bool to_node(Incarnation node, uint64_t token, const SharedBytes& flat,
                 const OutboxSource* source, ShardId /*of*/) override {
        note("copy " + std::to_string(node.value()), token, flat.text());
        sources.push_back(source == nullptr ? std::nullopt : std::optional(*source));
        return true;
    }
    bool may_be_deposed() const override { return in_cluster; }
    bool begin_round(ShardId /*of*/, const std::function<void(bool)>& done) override {
        if (may_begin_round) rounds.push_back(done);
        return may_begin_round;
    }
    void note_run(std::string line, std::string_view run) {
        for_each_series(run, [&](const Series& series) {
            series.for_each([&](const auto& message) { line.append(" ").append(message.payload); });
        });
        log.push_back(line);
    }
    void count_dropped(uint64_t messages) override { dropped += messages; }
    bool owns(ShardId) override { return !later_owner; }
    bool to_live(ShardId shard, uint64_t token, const mqtt::MessageView& message) override {
        note("live " + std::to_string(shard.value()), live_waits ? token : 0, message);
        return live_waits;
    }
    void answer(PortRef asker, const TakenBatch::Taken& taken) override {
        log.push_back("answer " + std::to_string(asker.port.value()) + "/" +
                      std::to_string(taken.ticket) + " " + std::to_string(taken.receivers) + " " +
                      std::to_string(static_cast<int>(taken.code)));
    }
    void answer(const HandOverDone& done) override {
        log.push_back("done " + std::to_string(done.source.value()) + "/" +
                      std::to_string(done.number.value()));
    }

    void note(const std::string& what, uint64_t token, const mqtt::MessageView& message) {
        log.push_back(what + " " + std::string(message.payload));
        if (token != 0) tokens[std::string(message.payload)] = token;
    }
    void note(const std::string& what, uint64_t token, std::string_view flat) {
        const auto message = mqtt::decode_message(flat);
        REQUIRE(message.has_value());
        note(what, token, *message);
    }
};

using Log = std::vector<std::string>;

mqtt::MessageView message(std::string_view topic, std::string_view payload,
                          mqtt::QoS qos = mqtt::QoS::AtLeastOnce, bool retain = false) {
    mqtt::MessageView view;
    view.topic = topic;
    view.payload = payload;
    view.qos = qos;
    view.retain = retain;
    return view;
}

Answer enqueued(uint32_t queued, uint32_t live = 0, uint32_t rejected = 0) {
    Answer answer;
    EnqueueResult result;
    result.queued = queued;
    result.live_qos0 = live;
    result.rejected = rejected;
    answer.result = result;
    return answer;
}

Answer retained(mqtt::ReasonCode code = mqtt::ReasonCode::Success) {
    Answer answer;
    answer.result = RetainResult{code};
    return answer;
}

struct Setup {
    FakeHost host;
    Owner owner{host, ShardLayout{4, 0}};
};

TEST_CASE("What waits behind a void retained write of a dead node is void too", "[G5]") {
    Setup setup;
    setup.host.destinations.loops = 1;
    const Incarnation dead(7);
    setup.owner.publish(kLoop, 1, message("t", "a", mqtt::QoS::AtLeastOnce, true), false, nullptr,
                        dead);
    setup.owner.publish(kLoop, 2, message("t", "b"), false, nullptr, dead);
    setup.owner.publish(kLoop, 3, message("t", "c"), false, nullptr, Incarnation(8));
    setup.owner.on_command(setup.host.tokens["a"],
                           retained(mqtt::ReasonCode::NoMatchingSubscribers));
    CHECK(setup.host.take() == Log{"retain a", "answer 0/1 0 16", "answer 0/2 0 131", "loop 0 c"});
}

TEST_CASE("A publish that leads nowhere is answered at once with nobody", "[R-1]") {
    Setup setup;
    setup.owner.publish(kLoop, 9, message("t", "m"), false);
    CHECK(setup.host.take() == Log{"answer 0/9 0 0"});
    CHECK(setup.owner.in_progress() == 0);
}

TEST_CASE("A publish is answered when every destination has it, and what they took adds up",
          "[R-1]") {
    Setup setup;
    setup.host.destinations.loops = 0b101;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce},
                                      {ShardId(3), mqtt::QoS::ExactlyOnce}};
    setup.host.destinations.groups = {{ShardId(2), "g/t"}};
    setup.owner.publish(local_port(PortId(5)), 9, message("t", "m"), false);
    CHECK(setup.host.take() ==
          Log{"loop 0 m", "loop 2 m", "enqueue 1 m", "enqueue 3 m", "group g/t m"});
    const uint64_t token = setup.host.tokens.at("m");
    setup.owner.on_command(token, enqueued(2, 1));
    setup.owner.on_taken({token, 4, mqtt::ReasonCode::Success});
    setup.owner.on_command(token, enqueued(10));
    setup.owner.on_taken({token, 1, mqtt::ReasonCode::Success});
    CHECK(setup.host.log.empty());
    CHECK(setup.owner.in_progress() == 1);
    setup.owner.on_taken({token, 0, mqtt::ReasonCode::Success});
    CHECK(setup.host.take() == Log{"answer 5/9 18 0"});
    CHECK(setup.owner.in_progress() == 0);
    // A late repeat names an operation that is over.
    setup.owner.on_taken({token, 1, mqtt::ReasonCode::Success});
    setup.owner.on_command(token, enqueued(1));
    CHECK(setup.host.log.empty());
}

TEST_CASE("QoS 0 goes to connected sessions and is answered without waiting", "[R-1]") {
    Setup setup;
    setup.host.destinations.loops = 0b10;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::ExactlyOnce}};
    setup.host.destinations.groups = {{ShardId(2), "g/t"}};
    setup.owner.publish(kLoop, 0, message("t", "m", mqtt::QoS::AtMostOnce), false);
    CHECK(setup.host.take() == Log{"loop 1 m", "live 1 m", "group g/t m"});
    CHECK(setup.host.tokens.empty());
    CHECK(setup.owner.in_progress() == 0);
}

TEST_CASE("QoS 0 that nobody waits for is passed on, behind a retained message of its topic",
          "[R-1][R-2]") {
    Setup setup;
    setup.host.destinations.loops = 0b10;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::ExactlyOnce}};
    setup.host.destinations.groups = {{ShardId(2), "g/t"}};
    setup.host.destinations.nodes = {Incarnation(7)};
    const auto pass_on = [&setup](auto... payloads) {
        RunWriter run;
        (run.add(message("t", payloads, mqtt::QoS::AtMostOnce)), ...);
        for_each_series(run.bytes(), [&](const Series& series) { setup.owner.pass_on(series); });
    };
    const ShardId shard = shard_of_topic("t", ShardLayout{4, 0});
    const std::string node = "node 7 of " + std::to_string(shard.value());
    pass_on("m", "n");
    CHECK(setup.host.take() ==
          Log{"loops 2 m n", node + " m n", "live 1 m", "group g/t m", "live 1 n", "group g/t n"});
    CHECK(setup.owner.in_progress() == 0);

    setup.host.destinations = {};
    setup.host.destinations.nodes = {Incarnation(7)};
    setup.owner.publish(kLoop, 9, message("t", "kept", mqtt::QoS::AtMostOnce, true), false);
    pass_on("behind", "it");
    CHECK(setup.host.take() == Log{"retain kept"});
    setup.owner.on_command(setup.host.tokens.at("kept"), retained());
    CHECK(setup.host.take() ==
          Log{node + " kept", "answer 0/9 0 0", node + " behind", node + " it"});

    setup.host.later_owner = true;
    pass_on("late");
    CHECK(setup.host.take().empty());
}

TEST_CASE("A shard whose best QoS is 0 is not asked to commit", "[R-1]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtMostOnce}};
    setup.owner.publish(kLoop, 9, message("t", "m"), false);
    CHECK(setup.host.take() == Log{"live 1 m", "answer 0/9 0 0"});
}

TEST_CASE(
    "QoS 2 is committed where the best QoS is 0 too: live it would come as often as its owners",
    "[R-5][MQTT-4.3.1-1]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtMostOnce}};
    HandOver entry;
    entry.source.number = OutboxNumber(7);
    std::string flat;
    mqtt::encode_message(flat, message("t", "m", mqtt::QoS::ExactlyOnce));
    entry.message = SharedBytes(as_bytes(flat));
    setup.owner.hand_over(entry);
    CHECK(setup.host.take() == Log{"enqueue 1 m"});
    REQUIRE(setup.host.sources.at(0));
    CHECK(setup.host.sources.at(0)->number == OutboxNumber(7));
}

TEST_CASE("What has to wait for its turn among live messages is answered when it leaves", "[R-2]") {
    Setup setup;
    setup.host.live_waits = true;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtMostOnce}};
    setup.owner.publish(kLoop, 9, message("t", "m"), false);
    CHECK(setup.host.take() == Log{"live 1 m"});
    setup.owner.on_taken({setup.host.tokens.at("m"), 0, mqtt::ReasonCode::Success});
    CHECK(setup.host.take() == Log{"answer 0/9 0 0"});
}

TEST_CASE("Loops that have a message already are left out", "[R-1]") {
    Setup setup;
    setup.host.destinations.loops = ~uint64_t{0};
    setup.owner.publish(kLoop, 9, message("t", "m"), true);
    CHECK(setup.host.take() == Log{"answer 0/9 0 0"});
    setup.host.destinations.loops = uint64_t{1} << 63;
    setup.owner.publish(kLoop, 9, message("t", "m"), false);
    CHECK(setup.host.take() == Log{"loop 63 m"});
}

TEST_CASE("A refusal of one destination refuses the publish", "[R-9]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce},
                                      {ShardId(2), mqtt::QoS::AtLeastOnce}};
    setup.owner.publish(kLoop, 9, message("t", "full"), false);
    (void)setup.host.take();
    setup.owner.on_command(setup.host.tokens.at("full"), enqueued(3, 0, 1));
    setup.owner.on_command(setup.host.tokens.at("full"), enqueued(1));
    CHECK(setup.host.take() == Log{"answer 0/9 4 151"});

    setup.owner.publish(kLoop, 10, message("t", "refused"), false);
    (void)setup.host.take();
    Answer refused;
    refused.code = AnswerCode::Malformed;
    setup.owner.on_command(setup.host.tokens.at("refused"), enqueued(1));
    setup.owner.on_command(setup.host.tokens.at("refused"), refused);
    CHECK(setup.host.take() == Log{"answer 0/10 1 131"});

    setup.owner.publish(kLoop, 11, message("t", "again"), false);
    (void)setup.host.take();
    Answer duplicate;
    duplicate.code = AnswerCode::Duplicate;
    setup.owner.on_command(setup.host.tokens.at("again"), duplicate);
    setup.owner.on_command(setup.host.tokens.at("again"), duplicate);
    CHECK(setup.host.take() == Log{"answer 0/11 0 0"});
}

TEST_CASE("A shard with too much unanswered gets no more, but for what was accepted before",
          "[R-3][R-9]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce},
                                      {ShardId(2), mqtt::QoS::AtLeastOnce}};
    setup.host.silent = ShardId(1);
    setup.owner.publish(kLoop, 9, message("t", "m"), false);
    CHECK(setup.host.take() == Log{"enqueue 2 m"});
    setup.owner.on_command(setup.host.tokens.at("m"), enqueued(1));
    CHECK(setup.host.take() == Log{"answer 0/9 1 151"});
    HandOver entry;
    std::string flat;
    mqtt::encode_message(flat, message("t", "owed"));
    entry.message = SharedBytes(as_bytes(flat));
    setup.owner.hand_over(entry);
    CHECK(setup.host.take() == Log{"enqueue 1 owed", "enqueue 2 owed"});
}

TEST_CASE("A queue that had the message before counts as a receiver", "[R-3][MQTT-3.4.2-1]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce}};
    setup.owner.publish(kLoop, 12, message("t", "again"), false);
    (void)setup.host.take();
    Answer duplicate;
    duplicate.code = AnswerCode::Duplicate;
    duplicate.result = EnqueueResult{};
    setup.owner.on_command(setup.host.tokens.at("again"), duplicate);
    CHECK(setup.host.take() == Log{"answer 0/12 1 0"});
}

TEST_CASE("Messages of a topic wait while it is being retained, and keep their order",
          "[R-2][MQTT-4.6.0-6]") {
    Setup setup;
    setup.host.destinations.loops = 1;
    setup.owner.publish(kLoop, 1, message("t", "one", mqtt::QoS::AtLeastOnce, true), false);
    setup.owner.publish(kLoop, 2, message("t", "two"), false);
    setup.owner.publish(kLoop, 3, message("t", "three", mqtt::QoS::AtMostOnce, true), false);
    setup.owner.publish(kLoop, 4, message("t", "four"), false);
    setup.owner.publish(kLoop, 5, message("other", "five"), false);
    CHECK(setup.host.take() == Log{"retain one", "loop 0 five"});
    CHECK(setup.owner.held() == 3);

    const uint64_t one = setup.host.tokens.at("one");
    setup.owner.on_command(one, retained());
    CHECK(setup.host.take() == Log{"loop 0 one", "loop 0 two", "retain three"});
    CHECK(setup.owner.held() == 1);
    setup.owner.on_taken({one, 1, mqtt::ReasonCode::Success});
    CHECK(setup.host.take() == Log{"answer 0/1 1 0"});

    setup.owner.on_command(setup.host.tokens.at("three"), retained());
    CHECK(setup.host.take() == Log{"loop 0 three", "answer 0/3 0 0", "loop 0 four"});
    CHECK(setup.owner.held() == 0);
    setup.owner.publish(kLoop, 6, message("t", "six"), false);
    CHECK(setup.host.take() == Log{"loop 0 six"});
}

TEST_CASE("A retained message that is refused reaches nobody, and its topic goes on", "[R-2]") {
    Setup setup;
    setup.host.destinations.loops = 1;
    setup.owner.publish(kLoop, 1, message("t", "one", mqtt::QoS::AtLeastOnce, true), false);
    setup.owner.publish(kLoop, 2, message("t", "two"), false);
    (void)setup.host.take();
    setup.owner.on_command(setup.host.tokens.at("one"), retained(mqtt::ReasonCode::QuotaExceeded));
    CHECK(setup.host.take() == Log{"answer 0/1 0 151", "loop 0 two"});

    setup.owner.publish(kLoop, 3, message("t", "three", mqtt::QoS::AtLeastOnce, true), false);
    (void)setup.host.take();
    Answer limit;
    limit.code = AnswerCode::LimitExceeded;
    setup.owner.on_command(setup.host.tokens.at("three"), limit);
    CHECK(setup.host.take() == Log{"answer 0/3 0 151"});
    CHECK(setup.owner.held() == 0);
}

TEST_CASE("A retained message of QoS 0 that an earlier owner had written goes to nobody again",
          "[R-2][MQTT-4.3.1-1]") {
    Setup setup;
    setup.host.destinations.loops = 0b1;
    Answer again = retained();
    again.code = AnswerCode::Duplicate;
    setup.owner.publish(kLoop, 1, message("t", "zero", mqtt::QoS::AtMostOnce, true), false);
    setup.owner.publish(kLoop, 2, message("t", "one", mqtt::QoS::AtLeastOnce, true), false);
    setup.owner.on_command(setup.host.tokens.at("zero"), again);
    CHECK(setup.host.take() == Log{"retain zero", "answer 0/1 0 0", "retain one"});
    setup.owner.on_command(setup.host.tokens.at("one"), again);
    CHECK(setup.host.take() == Log{"loop 0 one"});
}

TEST_CASE("At the limit of retained messages one is refused at once, but a deletion is not",
          "[R-9]") {
    Setup setup;
    setup.host.destinations.loops = 1;
    setup.host.retained_full = true;
    setup.owner.publish(kLoop, 1, message("t", "one", mqtt::QoS::AtLeastOnce, true), false);
    CHECK(setup.host.take() == Log{"answer 0/1 0 151"});
    setup.owner.publish(kLoop, 2, message("t", "two"), false);
    CHECK(setup.host.take() == Log{"loop 0 two"});
    setup.owner.publish(kLoop, 3, message("t", "", mqtt::QoS::AtLeastOnce, true), false);
    CHECK(setup.host.take() == Log{"retain "});
}

TEST_CASE("What a loop may bring again is refused through the shard, once all can read that",
          "[R-2][G4]") {
    using enum Retain::Refusal;
    Setup setup;
    const OutboxSource source;
    const auto bring = [&](std::string_view topic, bool room) {
        setup.host.retained_full = !room;
        setup.owner.publish(kLoop, 1, message(topic, topic, mqtt::QoS::AtLeastOnce, true), false,
                            &source);
        return setup.host.take();
    };
    CHECK(bring("a", true) == Log{"retain a"});
    CHECK(bring("b", false) == Log{"answer 0/1 0 151"});
    setup.host.lasting_refusals = true;
    CHECK(bring("c", true) == Log{"retain c"});
    CHECK(bring("d", false) == Log{"retain "});
    CHECK(setup.host.refusals == std::vector{Forgotten, Lasts, Decided});
    setup.owner.on_command(setup.host.tokens.at(""), retained(mqtt::ReasonCode::QuotaExceeded));
    CHECK(setup.host.take() == Log{"answer 0/1 0 151"});
    CHECK(setup.owner.not_retained() == 2);
}

TEST_CASE("What could not be matched whole is refused and goes to nobody", "[R-1]") {
    Setup setup;
    setup.host.destinations.loops = 1;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce}};
    setup.host.cut_off = true;
    setup.owner.publish(kLoop, 1, message("t", "one"), false);
    CHECK(setup.host.take() == Log{"answer 0/1 0 151"});
    CHECK(setup.owner.in_progress() == 0);
    // A retained one was written, and later ones of its topic wait for nothing.
    setup.owner.publish(kLoop, 2, message("t", "two", mqtt::QoS::AtLeastOnce, true), false);
    setup.owner.publish(kLoop, 3, message("t", "three", mqtt::QoS::AtMostOnce), false);
    CHECK(setup.host.take() == Log{"retain two"});
    setup.owner.on_command(setup.host.tokens.at("two"), retained());
    CHECK(setup.host.take() ==
          Log{"answer 0/2 0 151", "loop 0 three", "live 1 three", "answer 0/3 0 0"});
    // Also the one of QoS 0, which nobody is told of, is counted.
    CHECK(setup.owner.cut_off() == 3);
}

TEST_CASE("An outbox entry was accepted before: it is matched whole", "[R-5]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce}};
    setup.host.cut_off = true;
    HandOver entry;
    std::string flat;
    mqtt::encode_message(flat, message("t", "m", mqtt::QoS::ExactlyOnce));
    entry.message = SharedBytes(as_bytes(flat));
    setup.owner.hand_over(entry);
    CHECK(setup.host.take() == Log{"enqueue 1 m"});
}

TEST_CASE("An outbox entry is done when all have it, also when a limit dropped it", "[R-5]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce}};
    setup.host.destinations.groups = {{ShardId(2), "g/t"}};
    HandOver entry;
    entry.source.stream.source = ShardId(3);
    entry.source.number = OutboxNumber(7);
    std::string flat;
    mqtt::encode_message(flat, message("t", "m"));
    entry.message = SharedBytes(as_bytes(flat));
    setup.owner.hand_over(entry);
    CHECK(setup.host.take() == Log{"enqueue 1 m", "group g/t m"});
    REQUIRE(setup.host.sources.size() == 2);
    for (const auto& source : setup.host.sources) {
        REQUIRE(source.has_value());
        CHECK(source->number == OutboxNumber(7));
    }
    const uint64_t token = setup.host.tokens.at("m");
    setup.owner.on_command(token, enqueued(0, 0, 1));
    CHECK(setup.host.log.empty());
    setup.owner.on_taken({token, 1, mqtt::ReasonCode::Success});
    CHECK(setup.host.take() == Log{"done 3/7"});
}

TEST_CASE("A QoS 0 will that is handed over again is not distributed again", "[R-5][G6]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce}};
    setup.host.destinations.groups = {{ShardId(2), "g/t"}};
    setup.host.destinations.nodes = {Incarnation(5)};
    HandOver entry;
    entry.source.stream.source = ShardId(3);
    entry.source.number = OutboxNumber(7);
    std::string flat;
    mqtt::encode_message(flat, message("t", "m", mqtt::QoS::AtMostOnce));
    entry.message = SharedBytes(as_bytes(flat));
    setup.owner.hand_over(entry);
    const std::string to_node =
        "node 5 of " + std::to_string(shard_of_topic("t", ShardLayout{4, 0}).value()) + " m";
    CHECK(setup.host.take() == Log{"live 1 m", to_node, "group g/t m", "done 3/7"});
    setup.owner.hand_over(entry);
    CHECK(setup.host.take() == Log{"done 3/7"});
}

TEST_CASE("A retained outbox entry waits its turn and keeps its source", "[R-2][R-5]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce}};
    setup.owner.publish(kLoop, 1, message("t", "one", mqtt::QoS::AtLeastOnce, true), false);
    HandOver entry;
    entry.source.number = OutboxNumber(7);
    std::string flat;
    mqtt::encode_message(flat, message("t", "two", mqtt::QoS::ExactlyOnce, true));
    entry.message = SharedBytes(as_bytes(flat));
    setup.owner.hand_over(entry);
    CHECK(setup.host.take() == Log{"retain one"});
    setup.owner.on_command(setup.host.tokens.at("one"), retained());
    CHECK(setup.host.take() == Log{"enqueue 1 one", "retain two"});
    setup.owner.on_command(setup.host.tokens.at("two"), retained());
    CHECK(setup.host.take() == Log{"enqueue 1 two"});
    REQUIRE(setup.host.sources.back().has_value());
    CHECK(setup.host.sources.back()->number == OutboxNumber(7));
    setup.owner.on_command(setup.host.tokens.at("two"), enqueued(1));
    CHECK(setup.host.take() == Log{"done 0/7"});
}

TEST_CASE("An owner that is one no more answers nothing, and what it held goes nowhere",
          "[R-0][R-1][R-2]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce}};
    setup.owner.publish(kLoop, 1, message("t", "one", mqtt::QoS::AtLeastOnce, true), false);
    setup.owner.publish(kLoop, 2, message("t", "two"), false);
    setup.owner.publish(kLoop, 3, message("u", "plain"), false);
    CHECK(setup.host.take() == Log{"retain one", "enqueue 1 plain"});
    const ShardId of_t = shard_of_topic("t", ShardLayout{4, 0});
    setup.owner.follow(of_t);
    setup.owner.follow(shard_of_topic("u", ShardLayout{4, 0}));
    CHECK(setup.owner.held() == 0);
    const uint64_t retained_one = setup.host.tokens.at("one");
    setup.owner.on_command(setup.host.tokens.at("plain"), enqueued(1));
    // It leads again; the topic is free for what comes in the new term.
    setup.owner.publish(kLoop, 4, message("t", "three", mqtt::QoS::AtLeastOnce, true), false);
    setup.owner.publish(kLoop, 5, message("t", "four"), false);
    setup.owner.on_command(retained_one, retained());
    CHECK(setup.host.take() == Log{"retain three"});
    setup.owner.on_command(setup.host.tokens.at("three"), retained());
    CHECK(setup.host.take() == Log{"enqueue 1 three", "enqueue 1 four"});
}

TEST_CASE("A retained publish of an earlier term that was refused is answered by nobody",
          "[R-0][R-2]") {
    Setup setup;
    setup.owner.publish(kLoop, 1, message("t", "one", mqtt::QoS::AtLeastOnce, true), false);
    Answer stale;
    stale.code = AnswerCode::StaleSource;
    setup.owner.on_command(setup.host.tokens.at("one"), stale);
    CHECK(setup.host.take() == Log{"retain one"});
    CHECK(setup.owner.in_progress() == 0);
}

TEST_CASE("An owner that this node's loops have heard a later one of sends nothing", "[R-0]") {
    Setup setup;
    setup.host.destinations.loops = 1;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce}};
    setup.host.later_owner = true;
    setup.owner.publish(kLoop, 1, message("t", "one"), false);
    setup.owner.publish(kLoop, 0, message("t", "two", mqtt::QoS::AtMostOnce), false);
    CHECK(setup.host.take().empty());
    CHECK(setup.owner.in_progress() == 0);
}

TEST_CASE("What was accepted reaches its subscribers also when there is no room to retain it",
          "[R-5][MQTT-4.3.3-1]") {
    Setup setup;
    setup.host.destinations.shards = {{ShardId(1), mqtt::QoS::AtLeastOnce}};
    setup.host.retained_full = GENERATE(false, true);
    HandOver entry;
    entry.source.number = OutboxNumber(7);
    std::string flat;
    mqtt::encode_message(flat, message("t", "m", mqtt::QoS::ExactlyOnce, true));
    entry.message = SharedBytes(as_bytes(flat));
    setup.owner.hand_over(entry);
    if (!setup.host.retained_full) {
        // The topic's own shard may have less room than all of them together.
        CHECK(setup.host.take() == Log{"retain m"});
        Answer full = retained(mqtt::ReasonCode::QuotaExceeded);
        full.code = AnswerCode::LimitExceeded;
        setup.owner.on_command(setup.host.tokens.at("m"), full);
    } else {
        // Without its payload: the shard has to know it when it is handed over again.
        CHECK(setup.host.take() == Log{"retain "});
        REQUIRE(setup.host.retain_sources.at(0));
        CHECK(setup.host.retain_sources.at(0)->number == OutboxNumber(7));
        setup.owner.on_command(setup.host.tokens.at(""), retained());
    }
    CHECK(setup.host.take() == Log{"enqueue 1 m"});
    setup.owner.on_command(setup.host.tokens.at("m"), enqueued(1));
    CHECK(setup.host.take() == Log{"done 0/7"});
    CHECK(setup.owner.not_retained() == 1);
}

TEST_CASE("What an outbox has retained says by which name it is known again", "[R-5]") {
    Setup setup;
    setup.owner.publish(kLoop, 1, message("t", "one", mqtt::QoS::AtLeastOnce, true), false);
    HandOver entry;
    entry.source.number = OutboxNumber(7);
    std::string flat;
    mqtt::encode_message(flat, message("u", "two", mqtt::QoS::AtLeastOnce, true));
    entry.message = SharedBytes(as_bytes(flat));
    setup.owner.hand_over(entry);
    REQUIRE(setup.host.retain_sources.size() == 2);
    CHECK_FALSE(setup.host.retain_sources.at(0));
    REQUIRE(setup.host.retain_sources.at(1));
    CHECK(setup.host.retain_sources.at(1)->number == OutboxNumber(7));
}

TEST_CASE("A hand-over is answered to whoever brought it", "[R-5]") {
    Setup setup;
    HandOver entry;
    entry.source.number = OutboxNumber(7);
    std::string flat;
    mqtt::encode_message(flat, message("t", "m"));
    entry.message = SharedBytes(as_bytes(flat));
    setup.owner.hand_over(entry, LoopAsker{local_port(PortId(6)), 8});
    CHECK(setup.host.take() == Log{"answer 6/8 0 0"});
}

TEST_CASE("QoS 0 behind an uncommitted retained write is bounded, and the excess is counted",
          "[R-9]") {
    FakeHost host;
    host.destinations.loops = 1;
    const ShardLayout layout{4, 0};
    Owner owner(host, layout, {.unanswered_bytes_max = 10'000});
    const std::string payload(GENERATE(0U, 1000U), 'x');
    const bool deposed = GENERATE(false, true);
    // Each round finds the whole allowance again.
    for (int round = 0; round < 3; ++round) {
        host.dropped = 0;
        owner.publish(kLoop, 1, message("t", "first", mqtt::QoS::AtMostOnce, true), false);
        for (int i = 0; i < 1000; ++i)
            owner.publish({}, 0, message("t", payload, mqtt::QoS::AtMostOnce), false);
        const std::size_t kept = owner.held();
        CHECK(kept > 5);
        CHECK(kept < 100);
        CHECK(kept * payload.size() <= 10'000);
        CHECK(kept + host.dropped == 1000);
        owner.publish(kLoop, 2, message("t", "answered", mqtt::QoS::AtMostOnce), false);
        CHECK(owner.held() == kept + 1);
        (void)host.take();
        if (deposed) owner.follow(shard_of_topic("t", layout));
        owner.on_command(host.tokens.at("first"), retained());
        CHECK(std::ranges::count(host.take(), "loop 0 " + payload) ==
              static_cast<std::ptrdiff_t>(deposed ? 0 : kept));
    }
}

TEST_CASE("A shard is backlogged while too much waits for its retained writes", "[R-9]") {
    FakeHost host;
    const ShardLayout layout{4, 0};
    const ShardId shard = shard_of_topic("t", layout);
    Owner owner(host, layout, {.backlog_bytes_max = 10'000});
    const std::string payload(6000, 'x');
    owner.publish(kLoop, 1, message("t", payload, mqtt::QoS::AtLeastOnce, true), false);
    CHECK_FALSE(owner.backlogged(shard));
    owner.publish(kLoop, 2, message("t", payload), false);
    CHECK(owner.backlogged(shard));
    CHECK_FALSE(owner.backlogged(ShardId((shard.value() + 1) % layout.shards)));
    if (GENERATE(false, true)) owner.follow(shard);
    owner.on_command(host.tokens.at(payload), retained());
    owner.publish(kLoop, 3, message("t", payload, mqtt::QoS::AtLeastOnce, true), false);
    CHECK_FALSE(owner.backlogged(shard));
}

// "1" of QoS 2 has gone to shard 1. Then loop 0, shard 2 and node 5 get subscribers.
struct NewSubscribers : Setup {
    const ShardId shard = shard_of_topic("t", ShardLayout{4, 0});

    explicit NewSubscribers(bool in_cluster) {
        host.in_cluster = in_cluster;
        host.destinations.shards = {{ShardId(1), mqtt::QoS::ExactlyOnce}};
        publish(1);
        host.destinations.loops = 1;
        host.destinations.shards.push_back({ShardId(2), mqtt::QoS::ExactlyOnce});
        host.destinations.nodes = {Incarnation(5)};
        (void)host.take();
        host.sources.clear();
    }
    void publish(uint64_t number, bool retain = false) {
        OutboxSource source;
        source.stream.target = {OutboxTargetKind::Publisher, shard, Incarnation(9)};
        source.number = OutboxNumber(number);
        owner.publish(kLoop, number,
                      message("t", std::to_string(number), mqtt::QoS::ExactlyOnce, retain), false,
                      &source);
    }
    void end_round(bool confirmed) {
        owner.begin_rounds();
        REQUIRE(host.rounds.size() == 1);
        std::exchange(host.rounds, {}).front()(confirmed);
    }
    static Log tombstones_then_second() {
        return {"enqueue 2 ", "copy 5 ", "loop 0 2", "enqueue 1 2", "enqueue 2 2", "copy 5 2"};
    }
};

TEST_CASE("A single node sends tombstones at once, and only where the message has not gone",
          "[R-5][G5]") {
    NewSubscribers setup(false);
    setup.publish(2);
    CHECK(setup.host.take() == NewSubscribers::tombstones_then_second());
    CHECK(setup.host.sources.at(0).value().number == OutboxNumber(1));
    CHECK(setup.host.sources.at(1).value().number == OutboxNumber(1));
    // The loops of this node have had their tombstone too.
    setup.publish(1);
    CHECK(setup.host.take() == Log{"enqueue 1 1", "enqueue 2 1", "copy 5 1"});
}

TEST_CASE("In a cluster, tombstones and their topic wait until a round succeeds", "[R-5][R-1]") {
    NewSubscribers setup(true);
    const bool retain = GENERATE(false, true);
    setup.publish(2, retain);
    if (retain) setup.owner.on_command(setup.host.tokens.at("2"), retained());
    setup.owner.publish(kLoop, 3, message("t", "3"), false);
    setup.host.may_begin_round = false;
    setup.owner.begin_rounds();
    setup.host.may_begin_round = true;
    setup.end_round(false);
    CHECK(setup.host.take() == (retain ? Log{"retain 2"} : Log{}));
    setup.end_round(true);
    Log expected = NewSubscribers::tombstones_then_second();
    expected.insert(expected.end(), {"loop 0 3", "enqueue 1 3", "enqueue 2 3", "copy 5 3"});
    CHECK(setup.host.take() == expected);
    CHECK_FALSE(setup.owner.holds("t"));
    // Later messages of the topic need no round.
    setup.publish(4);
    CHECK(setup.host.take().size() == 4);
}

TEST_CASE("An owner that is deposed during the round sends no tombstone, and keeps nothing",
          "[R-5][R-1]") {
    NewSubscribers setup(true);
    setup.publish(2);
    setup.publish(3);
    const bool begun = GENERATE(false, true);
    if (begun) setup.owner.begin_rounds();
    setup.owner.follow(setup.shard);
    setup.end_round(GENERATE(false, true));
    CHECK(setup.host.take().empty());
    CHECK(setup.owner.in_progress() == 1);  // "1" still waits for its shard
    CHECK(setup.owner.held() == 0);
    setup.owner.begin_rounds();
    CHECK(setup.host.rounds.empty());
}

}  // namespace
}  // namespace quorate::cluster
