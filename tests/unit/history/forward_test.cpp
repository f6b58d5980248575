#include "proto/mqtt/publisher.h"
#include "tests/unit/history/connector_shard.h"

namespace quorate::cluster::testing {
namespace {

constexpr OutboxTarget kOwner{OutboxTargetKind::Topic, ShardId(0), {}};

// A rule with six inputs, of which its holder has been sent four.
struct RuleShard : ConnectorShard {
    explicit RuleShard(uint64_t outbox_entries_max = 1000) : ConnectorShard(outbox_entries_max) {
        rule = attach("$connector/r/0", {100, 1U << 20U}, "in");
        for (int i = 0; i < 6; ++i)
            publish("in", "m");
    }
    [[nodiscard]] Forward forward(uint64_t input, std::size_t outputs) const {
        return {rule, Epoch(1), {MessageNumber(input)}, {outputs, std::string_view(output)}};
    }
    AnswerCode again(const CommandHeader& first, const CommandBody& body) {
        restart();
        apply(first, body);
        return actions.answers.at(0).code;
    }

    SessionId rule;
    std::string output = flat("out", "o");
};

TEST_CASE("A Forward settles its inputs and owes its outputs once", "[R-15]") {
    RuleShard shard;
    const std::string retained = flat("out", "r", mqtt::QoS::AtMostOnce, true, 60, 77);
    Forward body = shard.forward(1, 1);
    body.inputs.emplace_back(2);
    body.outputs.push_back(retained);
    const CommandHeader header = shard.header();
    shard.apply(header, body);
    CHECK(shard.actions.answers.at(0).code == AnswerCode::Applied);
    CHECK(shard.actions.acknowledged == 2);
    CHECK(shard.again(header, body) == AnswerCode::Duplicate);
    CHECK(shard.queued(shard.rule).size() == 4);
    std::vector<mqtt::Message> owed;
    const auto add = [&owed](const OutboxEntryView& entry) { owed.emplace_back(entry.message); };
    REQUIRE(shard.state().outbox_window(kOwner, {}, 10, shard.now, add).ok());
    REQUIRE(owed.size() == 2);
    CHECK(owed[1].retain);
    CHECK(owed[1].message_expiry_s == 60U);
    CHECK(owed[1].publisher == mqtt::publisher_of("$connector/r/0", ""));
}

TEST_CASE("A Forward that cannot do all does nothing", "[R-15]") {
    RuleShard shard;
    Forward body = shard.forward(1, 1);
    body.inputs.emplace_back(5);  // not sent yet
    CHECK(shard.send(body).code == AnswerCode::NotFound);
    body.inputs.back() = MessageNumber(1);
    CHECK(shard.send(body).code == AnswerCode::Malformed);
    body.inputs.clear();
    CHECK(shard.send(body).code == AnswerCode::Malformed);
    CHECK(shard.send(shard.forward(1, Forward::kOutputsMax + 1)).code == AnswerCode::Malformed);
    const std::string wildcard = flat("out/#", "o");
    body = shard.forward(1, 1);
    body.outputs.push_back(wildcard);
    CHECK(shard.send(body).code == AnswerCode::Malformed);
    shard.send(KeepDeadLetter{shard.rule, Epoch(1), DeadLetterKind::Queued, MessageNumber(2), 9,
                              1000, 1, "cause", shard.output});
    CHECK(shard.send(shard.forward(2, 1)).code == AnswerCode::NotFound);
    shard.detach(shard.rule);
    shard.attach("$connector/r/0", {100, 1U << 20U}, "in");
    CHECK(shard.send(shard.forward(1, 1)).code == AnswerCode::StaleEpoch);
    CHECK(shard.state().counts().outbox == 0);
    CHECK(shard.queued(shard.rule).size() == 5);
}

TEST_CASE("Rules stop at a quarter of the outbox, and an empty one takes any Forward", "[R-15]") {
    RuleShard shard(8);
    CHECK(shard.send(shard.forward(1, 1)).code == AnswerCode::Applied);
    CHECK(shard.send(shard.forward(2, 1)).code == AnswerCode::Applied);
    CHECK(shard.send(shard.forward(3, 1)).code == AnswerCode::LimitExceeded);
    CHECK(shard.send(shard.forward(3, 0)).code == AnswerCode::Applied);
    CHECK(shard.send(OutboxPut{shard.rule, Epoch(1), PacketId(1), shard.output}).code ==
          AnswerCode::Applied);
    shard.send(OutboxDone{kOwner, {OutboxNumber(1), OutboxNumber(2), OutboxNumber(3)}});
    CHECK(shard.send(shard.forward(4, 20)).code == AnswerCode::Applied);
}

TEST_CASE("A refused Forward is refused again, also when its input has expired", "[R-15][R-3]") {
    RuleShard shard(4);
    const Forward body = shard.forward(2, 1);
    shard.send(shard.forward(1, 1));
    const CommandHeader header = shard.header();
    SECTION("by the outbox") {
        shard.apply(header, body);
    }
    SECTION("by the leader") {
        shard.apply(header, Void{true});
    }
    shard.send(OutboxDone{kOwner, {OutboxNumber(1)}});
    CHECK(shard.again(header, body) == AnswerCode::LimitExceeded);
    shard.apply(Harness::leader_header(),
                Ack{shard.rule, Epoch(1), {{MessageNumber(2), AckKind::Expired}}});
    CHECK(shard.again(header, body) == AnswerCode::NotFound);
    CHECK(shard.state().counts().outbox == 0);
}

TEST_CASE("A rule's dead letter and its notice are committed together", "[R-15][R-12]") {
    RuleShard shard(4);
    const std::string notice = flat("$dead-letter/r", "");
    const auto keep = [&](uint64_t input) {
        return shard
            .send(KeepDeadLetter{shard.rule, Epoch(1), DeadLetterKind::Queued, MessageNumber(input),
                                 9, 1000, 1, "cause", shard.output, notice})
            .code;
    };
    CHECK(keep(1) == AnswerCode::Applied);
    CHECK(keep(1) == AnswerCode::Applied);
    CHECK(keep(2) == AnswerCode::LimitExceeded);
    CHECK(shard.state().session(shard.rule)->dead_letters.messages == 1);
    std::string payloads;
    const auto add = [&payloads](const OutboxEntryView& each) { payloads += each.message.payload; };
    REQUIRE(shard.state().outbox_window(kOwner, {}, 10, shard.now, add).ok());
    CHECK(payloads == "o");
}

TEST_CASE("An input stays settled when its dead letter is dropped at once", "[R-15][R-12]") {
    RuleShard shard;
    const std::string notice = flat("$dead-letter/r", "");
    for (const uint64_t input : {1U, 2U, 1U}) {
        shard.send(KeepDeadLetter{shard.rule, Epoch(1), DeadLetterKind::Queued,
                                  MessageNumber(input), 1, 1000, 1, "cause", shard.output, notice});
    }
    CHECK(shard.queued(shard.rule).size() == 4);
    CHECK(shard.state().counts().outbox == 2);
}

}  // namespace
}  // namespace quorate::cluster::testing
