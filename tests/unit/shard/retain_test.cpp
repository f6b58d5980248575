// Retained messages that outboxes hand over, and those of earlier owners.
#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster {
namespace {

using testing::flat;
using testing::Harness;

std::string payload(Harness& shard, std::string_view topic) {
    std::string found;
    const auto got = shard.state().retained_get(
        topic, shard.now, [&](const RetainedView& view) { found = view.message.payload; });
    CHECK(got.ok());
    return found;
}

OutboxSource source(uint64_t number) {
    OutboxSource out;
    out.stream = {ShardId(5), Generation(1), {OutboxTargetKind::Topic, ShardId(0), {}}};
    out.number = OutboxNumber(number);
    return out;
}

AnswerCode apply(Harness& shard, const CommandBody& body,
                 std::optional<SourceFence> fence = std::nullopt) {
    CommandHeader header = shard.header();
    header.fence = fence;
    shard.apply(header, body);
    return shard.actions.answers.at(0).code;
}

TEST_CASE("What an outbox hands over twice is retained once", "[R-2][R-5]") {
    Harness shard;
    const std::string older = flat("t", "older");
    const std::string newer = flat("t", "newer");
    CHECK(apply(shard, Retain{older, source(1)}) == AnswerCode::Applied);
    CHECK(apply(shard, Retain{newer}) == AnswerCode::Applied);
    CHECK(apply(shard, Retain{older, source(1)}) == AnswerCode::Applied);
    CHECK(payload(shard, "t") == "newer");
    shard.restart();
    CHECK(apply(shard, Retain{older, source(1)}) == AnswerCode::Applied);
    CHECK(payload(shard, "t") == "newer");
    CHECK(apply(shard, Retain{older, source(2)}) == AnswerCode::Applied);
    CHECK(payload(shard, "t") == "older");
}

TEST_CASE("What an outbox owes and finds no room leaves nothing older behind", "[G4]") {
    ShardOptions options;
    options.rules = ShardRules::RouteSelectors;  // later ones have room for every replacement
    options.retained_bytes_max = 100;
    Harness shard(options);
    const std::string older = flat("t", "older");
    const std::string newer = flat("t", std::string(200, 'x'));
    CHECK(apply(shard, Retain{older}) == AnswerCode::Applied);
    // Refused, nobody gets it.
    CHECK(apply(shard, Retain{newer}) == AnswerCode::LimitExceeded);
    CHECK(payload(shard, "t") == "older");
    CHECK(apply(shard, Retain{newer, source(1)}) == AnswerCode::LimitExceeded);
    CHECK(payload(shard, "t").empty());
}

TEST_CASE("What found no room at its owner replaces nothing when it is handed over again",
          "[R-2][R-5]") {
    Harness shard;
    const std::string older = flat("t", "older");
    const std::string newer = flat("t", "newer");
    CHECK(apply(shard, Retain{flat("t", ""), source(1)}) == AnswerCode::Applied);
    CHECK(apply(shard, Retain{newer}) == AnswerCode::Applied);
    CHECK(apply(shard, Retain{older, source(1)}) == AnswerCode::Applied);
    CHECK(payload(shard, "t") == "newer");
}

TEST_CASE("What a loop brings again is retained once, in whatever order it came", "[R-2][G4]") {
    Harness shard;
    const Incarnation node = make_incarnation(NodeId(2), 1);
    const auto bring = [&](uint64_t number, const std::string& message, uint64_t done = 0) {
        OutboxSource item = source(number);
        item.stream.target = {OutboxTargetKind::Publisher, ShardId(0), node, LoopId(1)};
        item.high = OutboxNumber(done);
        return apply(shard, Retain{message, item});
    };
    // Number 2 waited at its owner, behind another of its topic.
    CHECK(bring(1, flat("a", "older")) == AnswerCode::Applied);
    CHECK(bring(3, flat("b", "m")) == AnswerCode::Applied);
    CHECK(bring(2, flat("a", "newer")) == AnswerCode::Applied);
    CHECK(payload(shard, "a") == "newer");
    CHECK(bring(1, flat("a", "older")) == AnswerCode::Duplicate);
    shard.restart();
    CHECK(bring(1, flat("a", "older")) == AnswerCode::Duplicate);
    CHECK(bring(4, flat("b", "n"), 3) == AnswerCode::Applied);
    CHECK(bring(2, flat("a", "older"), 0) == AnswerCode::Duplicate);
    CHECK(payload(shard, "a") == "newer");
    CHECK(apply(shard, NodeDown{node}) == AnswerCode::Applied);
    CHECK(bring(5, flat("a", "late")) == AnswerCode::Duplicate);
    CHECK(payload(shard, "a") == "newer");
}

TEST_CASE("What a limit has refused is refused again when its loop brings it again", "[G4][G10]") {
    using Refusal = Retain::Refusal;
    ShardOptions options;
    options.retained_max = 1;
    Harness shard(options);
    const auto bring = [&](uint64_t number, const std::string& message,
                           Refusal refusal = Refusal::Lasts) {
        OutboxSource item = source(number);
        item.stream.target = {OutboxTargetKind::Publisher, ShardId(0),
                              make_incarnation(NodeId(2), 1), LoopId(1)};
        apply(shard, Retain{message, item, refusal});
        return std::get<RetainResult>(shard.actions.answers.at(0).result).code;
    };
    CHECK(bring(1, flat("a", "first")) == mqtt::ReasonCode::Success);
    CHECK(bring(2, flat("b", "second")) == mqtt::ReasonCode::QuotaExceeded);
    CHECK(bring(2, flat("b", "second")) == mqtt::ReasonCode::QuotaExceeded);
    // Now there is room, and a newer value.
    CHECK(bring(3, flat("a", "")) == mqtt::ReasonCode::Success);
    CHECK(bring(4, flat("b", "newer")) == mqtt::ReasonCode::Success);
    shard.restart();
    CHECK(bring(2, flat("b", "second")) == mqtt::ReasonCode::QuotaExceeded);
    CHECK(payload(shard, "b") == "newer");
    // One owner had no room, the next has.
    CHECK(bring(5, flat("b", ""), Refusal::Decided) == mqtt::ReasonCode::QuotaExceeded);
    CHECK(payload(shard, "b") == "newer");
    CHECK(bring(6, flat("b", "newest")) == mqtt::ReasonCode::Success);
    CHECK(bring(5, flat("b", "older")) == mqtt::ReasonCode::QuotaExceeded);
    // The other way round.
    CHECK(bring(6, flat("b", ""), Refusal::Decided) == mqtt::ReasonCode::Success);
    CHECK(payload(shard, "b") == "newest");
    // Beside copies of level 2 it counts as taken, as it does there.
    CHECK(bring(7, flat("c", "more"), Refusal::Forgotten) == mqtt::ReasonCode::QuotaExceeded);
    CHECK(bring(7, flat("c", "more"), Refusal::Forgotten) == mqtt::ReasonCode::Success);
}

TEST_CASE("What no loop waits for any more is neither retained nor for anybody", "[R-2][G4]") {
    Harness shard;
    const auto bring = [&](uint64_t number, uint64_t done) {
        OutboxSource item = source(number);
        item.stream.target = {OutboxTargetKind::Publisher, ShardId(0),
                              make_incarnation(NodeId(2), 1), LoopId(1)};
        item.high = OutboxNumber(done);
        apply(shard, Retain{flat("a", std::to_string(number)), item});
        return std::get<RetainResult>(shard.actions.answers.at(0).result).code;
    };
    CHECK(bring(1, 0) == mqtt::ReasonCode::Success);
    CHECK(bring(1, 0) == mqtt::ReasonCode::Success);  // to be sent on again
    // Number 2 was on its way when its connection ended.
    CHECK(bring(3, 2) == mqtt::ReasonCode::Success);
    CHECK(bring(2, 1) == mqtt::ReasonCode::NoMatchingSubscribers);
    CHECK(payload(shard, "a") == "3");
}

TEST_CASE("That a hand-over was retained does not keep it from sessions of the shard", "[R-5]") {
    Harness shard;
    const std::string message = flat("t", "m");
    CHECK(apply(shard, Retain{message, source(1)}) == AnswerCode::Applied);
    CHECK(apply(shard, Enqueue{message, source(1), {}}) == AnswerCode::Applied);
    CHECK_FALSE(std::get<EnqueueResult>(shard.actions.answers.at(0).result).repeat);
}

TEST_CASE("One hand-over reaches the sessions of a shard and each of its groups", "[R-5]") {
    Harness shard;
    const std::string message = flat("t", "m");
    for (const char* group : {"g/t", "h/t"}) {
        const std::string filter = std::string("$share/") + group;
        const Destination member = Destination::to_session(ShardId(0), SessionId(2));
        REQUIRE(apply(shard, Route{filter, member, mqtt::QoS::AtLeastOnce, false,
                                   RouteSerial(1)}) == AnswerCode::Applied);
    }
    CHECK(apply(shard, Enqueue{message, source(1), {}}) == AnswerCode::Applied);
    CHECK_FALSE(std::get<EnqueueResult>(shard.actions.answers.at(0).result).repeat);
    for (const char* group : {"g/t", "h/t"}) {
        CHECK(apply(shard, EnqueueGroup{group, message, source(1)}) == AnswerCode::Applied);
        CHECK(std::get<EnqueueGroupResult>(shard.actions.answers.at(0).result).queued);
        CHECK(apply(shard, EnqueueGroup{group, message, source(1)}) == AnswerCode::Applied);
        CHECK(std::get<EnqueueGroupResult>(shard.actions.answers.at(0).result).repeat);
    }
}

TEST_CASE("A retained publish of an earlier owner writes nothing after a later one's",
          "[R-0][R-2]") {
    Harness shard;
    const std::string older = flat("t", "older");
    const std::string newer = flat("t", "newer");
    const ShardId self(0);
    CHECK(apply(shard, Retain{newer}, SourceFence{self, Term(2)}) == AnswerCode::Applied);
    CHECK(apply(shard, Retain{older}, SourceFence{self, Term(1)}) == AnswerCode::StaleSource);
    CHECK(payload(shard, "t") == "newer");
}

}  // namespace
}  // namespace quorate::cluster
