#include <set>
#include <variant>

#include "cluster/shard/answer_codec.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/formats/samples.h"

namespace quorate::cluster::formats {
namespace {

constexpr const char* kAnswersFile = "cdd5ea1/answers.txt";

void add_answer(GoldenLines& lines, const std::string& name, const CommandResult& result,
                AnswerCode code = AnswerCode::Applied) {
    Answer answer;
    answer.lane = sample_lane(LaneClass::Publish);
    answer.number = CommandNumber(6);
    answer.token = 7;
    answer.code = code;
    answer.expected = CommandNumber(8);
    answer.result = result;
    lines.push_back({name, {}});
    encode_answer(lines.back().bytes, answer);
}

void add_session_answers(GoldenLines& lines) {
    AttachResult attach;
    attach.code = mqtt::ReasonCode::NotAuthorized;
    add_answer(lines, "Attach.refused", attach);
    attach.code = mqtt::ReasonCode::Success;
    attach.durable = true;
    attach.connection = sample_connection();
    attach.session = SessionId(21);
    attach.epoch = Epoch(22);
    attach.first_unacked = MessageNumber(23);
    attach.next = MessageNumber(25);
    attach.mark = MessageNumber(24);
    add_answer(lines, "Attach.new", attach);
    attach.session_present = true;
    attach.subscriptions.push_back(make<HeldSubscription>([&](auto& v) {
        v.filter = "a/#";
        v.qos = mqtt::QoS::ExactlyOnce;
    }));
    attach.replays.push_back(sample_owed_replay());
    add_answer(lines, "Attach.resumed", attach);
    attach.replaced_will = true;
    add_answer(lines, "Attach.replaced_will", attach);
    add_answer(lines, "Detached", make<DetachedResult>([&](auto& v) { v.ended = true; }));

    SubscribeResult subscribe;
    subscribe.filters.push_back(make<RequestedSubscription>([&](auto& v) {
        v.code = mqtt::ReasonCode::GrantedQos2;
        v.is_new = true;
        v.wait_for = RouteSerial(26);
        v.replay = sample_replay().id;
    }));
    subscribe.filters.push_back(make<RequestedSubscription>([&](auto& v) {
        v.shared = true;
        v.member = SessionId(21);
    }));
    add_answer(lines, "Subscribe", subscribe);
    add_answer(lines, "Unsubscribe", make<UnsubscribeResult>([&](auto& v) {
                   v.codes = {mqtt::ReasonCode::Success, mqtt::ReasonCode::NoSubscriptionExisted};
               }));
    add_answer(lines, "Route", make<RouteResult>([&](auto& v) { v.wait_for = RouteSerial(26); }));
    add_answer(lines, "Replay.left", make<ReplayResult>([&](auto& v) {
                   v.left = sample_replay();
                   v.full = true;
               }));
    add_answer(lines, "Replay.then",
               make<ReplayResult>([&](auto& v) { v.then = sample_owed_replay(); }));
}

void add_message_answers(GoldenLines& lines) {
    add_answer(lines, "Enqueue", make<EnqueueResult>([&](auto& v) {
                   v.queued = 1;
                   v.live_qos0 = 2;
                   v.dropped_full = 3;
                   v.rejected = 4;
                   v.offline_qos0 = 5;
                   v.no_local = 6;
                   v.repeat = true;
               }));
    add_answer(lines, "EnqueueGroup.queued", make<EnqueueGroupResult>([&](auto& v) {
                   v.queued = true;
                   v.number = MessageNumber(27);
               }));
    add_answer(lines, "EnqueueGroup.repeat",
               make<EnqueueGroupResult>([&](auto& v) { v.repeat = true; }));
    add_answer(lines, "Ack", make<AckResult>([&](auto& v) {
                   v.first_unacked = MessageNumber(23);
                   v.next = MessageNumber(25);
                   v.ignored = 2;
               }));
    add_answer(lines, "OutboxPut", make<OutboxPutResult>([&](auto& v) {
                   v.code = mqtt::ReasonCode::QuotaExceeded;
                   v.already_received = true;
               }));
    add_answer(lines, "Release", make<ReleaseResult>([&](auto& v) { v.found = true; }));
    add_answer(lines, "Retain",
               make<RetainResult>([&](auto& v) { v.code = mqtt::ReasonCode::QuotaExceeded; }));
}

TEST_CASE("Answers encode to the bytes of cdd5ea1", "[formats]") {
    GoldenLines lines;
    for (const AnswerCode code :
         {AnswerCode::Applied, AnswerCode::Duplicate, AnswerCode::Gap, AnswerCode::StaleSource,
          AnswerCode::Fenced, AnswerCode::StaleEpoch, AnswerCode::Malformed,
          AnswerCode::LimitExceeded, AnswerCode::NotFound}) {
        add_answer(lines, "code." + std::to_string(static_cast<int>(code)), std::monostate{}, code);
    }
    add_session_answers(lines);
    add_message_answers(lines);
    check_golden(kAnswersFile, lines);
}

TEST_CASE("All 13 results of cdd5ea1 decode and encode to the same bytes", "[formats]") {
    std::set<std::size_t> kinds;
    for (const GoldenLine& line : read_golden(kAnswersFile)) {
        INFO(line.name);
        const auto answer = decode_answer(line.bytes);
        REQUIRE(answer.ok());
        CHECK(answer->lane == sample_lane(LaneClass::Publish));
        CHECK(answer->token == 7);
        kinds.insert(answer->result.index());
        std::string again;
        encode_answer(again, *answer);
        CHECK(to_hex(again) == to_hex(line.bytes));
    }
    CHECK(kinds.size() == 13);
}

TEST_CASE("The answer to an Attach of cdd5ea1 decodes to its fields", "[formats]") {
    const auto answer = decode_answer(golden_bytes(kAnswersFile, "Attach.resumed"));
    REQUIRE(answer.ok());
    const auto& attach = std::get<AttachResult>(answer->result);
    CHECK(attach.session_present);
    CHECK(attach.session == SessionId(21));
    CHECK(attach.first_unacked == MessageNumber(23));
    CHECK(attach.mark == MessageNumber(24));
    CHECK(attach.next == MessageNumber(25));
    CHECK(attach.subscriptions.at(0).filter == "a/#");
    CHECK(attach.replays.at(0).from == sample_replay());
}

}  // namespace
}  // namespace quorate::cluster::formats
