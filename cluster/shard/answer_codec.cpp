#include "cluster/shard/answer_codec.h"

#include "cluster/shard/record_fields.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;

// Marks of the optional parts at the end of an AttachResult.
constexpr uint8_t kDroppedFollows = 0x51;
constexpr uint8_t kGatewayFollows = 0x52;
constexpr uint8_t kNotesFollow = 0x53;
constexpr uint8_t kTimelinesFollow = 0x54;
constexpr uint8_t kOfflineFollows = 0x55;
constexpr uint8_t kSuspensionsFollow = 0x56;
constexpr uint8_t kGrantFollows = 0x57;
constexpr uint8_t kNeedsGrant = 0x58;  // It has no value.

}  // namespace

template <>
constexpr auto kFields<AnswerCode> = enum_up_to(AnswerCode::NotFound);
template <>
constexpr auto kFields<LaneClass> = enum_up_to(LaneClass::Leader);

template <>
constexpr auto kFields<std::monostate> = [](auto&, auto&) {};

template <>
constexpr auto kFields<HeldSubscription> = [](auto& io, auto& c) { io(c.filter, c.qos); };

template <>
constexpr auto kFields<GatewayResult::Topic> = [](auto& io, auto& c) { io(c.id, c.name); };

template <>
constexpr auto kFields<GatewayResult> = [](auto& io, auto& c) {
    io(c.sleep_s, c.will, c.topics);
    io.marked(kNotesFollow, c.notes);
};

template <>
constexpr auto kFields<OfflineSession> =
    [](auto& io, auto& c) { io(c.owner, c.session, c.epoch, c.queued); };

template <>
constexpr auto kFields<AttachResult> = [](auto& io, auto& c) {
    io(c.code, c.session_present, c.durable);
    io.bits(c.replaced_will, c.will_unfinished);
    io(c.connection, c.session, c.epoch, c.first_unacked, c.next, c.mark, c.subscriptions,
       c.replays);
    io.marked(kDroppedFollows, c.dropped);
    io.marked(kGatewayFollows, c.gateway);
    io.marked(kTimelinesFollow, c.timelines);
    io.marked(kSuspensionsFollow, c.suspensions);
    io.marked(kGrantFollows, c.grant);
    io.mark(kNeedsGrant, c.needs_grant);
    io.marked(kOfflineFollows, c.offline);
};

template <>
constexpr auto kFields<RequestedSubscription> =
    [](auto& io, auto& c) { io(c.code, c.is_new, c.shared, c.member, c.wait_for, c.replay); };

template <>
constexpr auto kFields<SubscribeResult> = [](auto& io, auto& c) { io(c.filters); };

template <>
constexpr auto kFields<UnsubscribeResult> = [](auto& io, auto& c) { io(c.codes); };

template <>
constexpr auto kFields<EnqueueResult> = [](auto& io, auto& c) {
    number_with_hold(io, c.queued, c.hold_ms);
    io(c.live_qos0, c.dropped_full, c.rejected, c.offline_qos0, c.no_local, c.repeat);
};

template <>
constexpr auto kFields<EnqueueGroupResult> =
    [](auto& io, auto& c) { io(c.queued, c.repeat, c.number); };

template <>
constexpr auto kFields<AckResult> =
    [](auto& io, auto& c) { io(c.first_unacked, c.next, c.ignored); };

template <>
constexpr auto kFields<OutboxPutResult> = [](auto& io, auto& c) {
    bool holds = c.hold_ms != 0;
    io(c.code);
    io.bits(c.already_received, holds);
    if (holds) io.present(c.hold_ms);
};

template <>
constexpr auto kFields<ReleaseResult> = [](auto& io, auto& c) { io(c.found); };

template <>
constexpr auto kFields<RetainResult> = [](auto& io, auto& c) { io(c.code); };

template <>
constexpr auto kFields<RouteResult> = [](auto& io, auto& c) { io(c.wait_for); };

template <>
constexpr auto kFields<DetachedResult> = [](auto& io, auto& c) { io(c.ended); };

template <>
constexpr auto kFields<ReplayResult> = [](auto& io, auto& c) {
    io(c.left);
    full_with_output(io, c.full, c.output);
    io(c.then);
};

template <>
constexpr auto kFields<GroupPickResult> =
    [](auto& io, auto& c) { io(c.moved, c.delivered, c.outbox_full); };

template <>
constexpr auto kFields<DelayResult> = [](auto& io, auto& c) { io(c.key); };

template <>
constexpr auto kFields<Answer> = [](auto& io, auto& c) {
    uint8_t version = kVersion;
    auto index = static_cast<uint8_t>(c.result.index());
    io(version, c.lane.incarnation, c.lane.producer, c.lane.lane_class, c.number, c.token, c.code,
       c.expected, index);
    io.require(version == kVersion);
    io.alternative(c.result, index);
};

void encode_answer(std::string& out, const Answer& answer) {
    RecordWriter writer(out);
    FieldWriter{writer}(answer);
}

Result<Answer> decode_answer(std::string_view bytes) {
    RecordReader in(bytes);
    Answer answer;
    FieldReader{in}(answer);
    if (!in.finished()) return Error{ErrorCode::Corrupt, "malformed shard response"};
    return answer;
}

}  // namespace quorate::cluster
