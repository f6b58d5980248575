#include "cluster/shard/answer_codec.h"

#include <utility>

#include "cluster/shard/record_fields.h"
#include "cluster/topics/destination.h"
#include "cluster/topics/replay.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;
// Bits of one byte of AttachResult. Feature level 3 knows only the first.
constexpr uint8_t kReplacedWill = 1;
constexpr uint8_t kWillUnfinished = 2;

// Writing.

constexpr uint8_t kDroppedFollows = 0x51;     // an optional last part of AttachResult
constexpr uint8_t kGatewayFollows = 0x52;     // and one behind it
constexpr uint8_t kNotesFollow = 0x53;        // and one behind that
constexpr uint8_t kTimelinesFollow = 0x54;    // and one behind that
constexpr uint8_t kOfflineFollows = 0x55;     // and the last
constexpr uint8_t kSuspensionsFollow = 0x56;  // stands before the last
constexpr uint8_t kGrantFollows = 0x57;       // and so does this, behind it
constexpr uint8_t kNeedsGrant = 0x58;         // and this mark, which has no value

void write_code(RecordWriter& out, mqtt::ReasonCode code) {
    out.u8(static_cast<uint8_t>(code));
}

void write_position(RecordWriter& out, const PendingReplay& replay) {
    std::string bytes;
    RecordWriter record(bytes);
    write_replay(record, replay);
    out.text(bytes);
}

void write_gateway_result(RecordWriter& out, const GatewayResult& gateway) {
    out.u8(kGatewayFollows);
    out.u32(gateway.sleep_s);
    out.text(gateway.will);
    out.u32(static_cast<uint32_t>(gateway.topics.size()));
    for (const GatewayResult::Topic& topic : gateway.topics) {
        out.u16(topic.id);
        out.text(topic.name);
    }
    if (gateway.notes.empty()) return;
    out.u8(kNotesFollow);
    out.text(gateway.notes);
}

struct Writer {
    RecordWriter& out;

    void operator()(std::monostate) const {}
    void operator()(const AttachResult& r) const {
        write_code(out, r.code);
        write_flag(out, r.session_present);
        write_flag(out, r.durable);
        out.u8(static_cast<uint8_t>((r.replaced_will ? kReplacedWill : 0) |
                                    (r.will_unfinished ? kWillUnfinished : 0)));
        write_connection(out, r.connection);
        out.id(r.session);
        out.id(r.epoch);
        out.id(r.first_unacked);
        out.id(r.next);
        out.id(r.mark);
        out.u32(static_cast<uint32_t>(r.subscriptions.size()));
        for (const HeldSubscription& held : r.subscriptions) {
            out.text(held.filter);
            out.u8(static_cast<uint8_t>(held.qos));
        }
        out.u32(static_cast<uint32_t>(r.replays.size()));
        for (const OwedReplay& replay : r.replays)
            write_owed(out, replay);
        if (r.dropped != 0) {
            out.u8(kDroppedFollows);
            out.u64(r.dropped);
        }
        if (r.gateway) write_gateway_result(out, *r.gateway);
        if (r.timelines) {
            out.u8(kTimelinesFollow);
            r.timelines->write(out);
        }
        if (r.suspensions) {
            out.u8(kSuspensionsFollow);
            r.suspensions->write(out);
        }
        if (r.grant) {
            out.u8(kGrantFollows);
            r.grant->write(out);
        }
        if (r.needs_grant) out.u8(kNeedsGrant);
        if (!r.offline) return;
        out.u8(kOfflineFollows);
        out.text(r.offline->owner);
        out.id(r.offline->session);
        out.id(r.offline->epoch);
        out.u64(r.offline->queued);
    }
    void operator()(const SubscribeResult& r) const {
        out.u32(static_cast<uint32_t>(r.filters.size()));
        for (const RequestedSubscription& filter : r.filters) {
            write_code(out, filter.code);
            write_flag(out, filter.is_new);
            write_flag(out, filter.shared);
            out.id(filter.member);
            out.id(filter.wait_for);
            out.id(filter.replay.epoch);
            out.id(filter.replay.number);
        }
    }
    void operator()(const UnsubscribeResult& r) const {
        out.u32(static_cast<uint32_t>(r.codes.size()));
        for (const mqtt::ReasonCode code : r.codes)
            write_code(out, code);
    }
    void operator()(const EnqueueResult& r) const {
        write_with_hold(out, r.queued, r.hold_ms);
        out.u32(r.live_qos0);
        out.u32(r.dropped_full);
        out.u32(r.rejected);
        out.u32(r.offline_qos0);
        out.u32(r.no_local);
        write_flag(out, r.repeat);
    }
    void operator()(const EnqueueGroupResult& r) const {
        write_flag(out, r.queued);
        write_flag(out, r.repeat);
        out.id(r.number);
    }
    void operator()(const AckResult& r) const {
        out.id(r.first_unacked);
        out.id(r.next);
        out.u32(r.ignored);
    }
    void operator()(const OutboxPutResult& r) const {
        write_code(out, r.code);
        out.u8(static_cast<uint8_t>((r.already_received ? 1U : 0U) | (r.hold_ms != 0 ? 2U : 0U)));
        if (r.hold_ms != 0) out.u16(r.hold_ms);
    }
    void operator()(const ReleaseResult& r) const { write_flag(out, r.found); }
    void operator()(const RetainResult& r) const { write_code(out, r.code); }
    void operator()(const RouteResult& r) const { out.id(r.wait_for); }
    void operator()(const DetachedResult& r) const { write_flag(out, r.ended); }
    void operator()(const ReplayResult& r) const {
        write_flag(out, r.left.has_value());
        if (r.left) write_position(out, *r.left);
        write_output(out, r.full, r.output);
        write_flag(out, r.then.has_value());
        if (r.then) write_owed(out, *r.then);
    }
};

// Reading.

mqtt::ReasonCode read_code(RecordReader& in) {
    return static_cast<mqtt::ReasonCode>(in.u8());
}

mqtt::QoS read_qos(RecordReader& in) {
    const uint8_t value = in.u8();
    if (value > static_cast<uint8_t>(mqtt::QoS::ExactlyOnce)) in.fail();
    return static_cast<mqtt::QoS>(value & 3U);
}

PendingReplay read_position(RecordReader& in) {
    auto replay = read_replay(in.text());
    if (replay) return std::move(*replay);
    in.fail();
    return {};
}

// style-exempt(shared_ptr): see AttachResult::gateway
std::shared_ptr<GatewayResult> read_gateway_result(RecordReader& in) {
    if (!in.rest().starts_with(static_cast<char>(kGatewayFollows))) return nullptr;
    (void)in.u8();
    // style-exempt(shared_ptr): see AttachResult::gateway
    auto gateway = std::make_shared<GatewayResult>();
    gateway->sleep_s = in.u32();
    gateway->will = in.text();
    const uint32_t count = read_count(in, 6);
    for (uint32_t i = 0; i < count && !in.failed(); ++i)
        gateway->topics.push_back({in.u16(), std::string(in.text())});
    if (in.rest().starts_with(static_cast<char>(kNotesFollow))) {
        (void)in.u8();
        gateway->notes = in.text();
        if (gateway->notes.empty()) in.fail();
    }
    return gateway;
}

template <typename Result>
Result read(RecordReader& in);

template <>
std::monostate read(RecordReader&) {
    return {};
}

template <>
AttachResult read(RecordReader& in) {
    AttachResult r;
    r.code = read_code(in);
    r.session_present = read_flag(in);
    r.durable = read_flag(in);
    const uint8_t wills = in.u8();
    if (wills > (kReplacedWill | kWillUnfinished)) in.fail();
    r.replaced_will = (wills & kReplacedWill) != 0;
    r.will_unfinished = (wills & kWillUnfinished) != 0;
    r.connection = read_connection(in);
    r.session = in.id<SessionId>();
    r.epoch = in.id<Epoch>();
    r.first_unacked = in.id<MessageNumber>();
    r.next = in.id<MessageNumber>();
    r.mark = in.id<MessageNumber>();
    const uint32_t held = read_count(in, 5);
    for (uint32_t i = 0; i < held && !in.failed(); ++i) {
        std::string filter(in.text());
        r.subscriptions.push_back({std::move(filter), read_qos(in)});
    }
    const uint32_t count = read_count(in, 8);
    for (uint32_t i = 0; i < count && !in.failed(); ++i) {
        r.replays.push_back(read_owed(in));
    }
    if (in.rest().starts_with(static_cast<char>(kDroppedFollows))) {
        (void)in.u8();
        r.dropped = in.u64();
        if (r.dropped == 0) in.fail();
    }
    r.gateway = read_gateway_result(in);
    if (in.rest().starts_with(static_cast<char>(kTimelinesFollow))) {
        (void)in.u8();
        // style-exempt(shared_ptr): see AttachResult::timelines
        r.timelines = std::make_shared<const Timelines>(Timelines::read(in));
    }
    if (in.rest().starts_with(static_cast<char>(kSuspensionsFollow))) {
        (void)in.u8();
        // style-exempt(shared_ptr): see AttachResult::suspensions
        r.suspensions = std::make_shared<const Suspensions>(Suspensions::read(in));
    }
    if (in.rest().starts_with(static_cast<char>(kGrantFollows))) {
        (void)in.u8();
        // style-exempt(shared_ptr): see AttachResult::grant
        r.grant = std::make_shared<const SessionGrant>(SessionGrant::read(in));
    }
    r.needs_grant = in.rest().starts_with(static_cast<char>(kNeedsGrant));
    if (r.needs_grant) (void)in.u8();
    if (in.rest().starts_with(static_cast<char>(kOfflineFollows))) {
        (void)in.u8();
        // style-exempt(shared_ptr): see AttachResult::offline
        r.offline = std::make_shared<const OfflineSession>(
            OfflineSession{std::string(in.text()), in.id<SessionId>(), in.id<Epoch>(), in.u64()});
    }
    return r;
}

template <>
SubscribeResult read(RecordReader& in) {
    SubscribeResult r;
    const uint32_t count = read_count(in, 35);
    for (uint32_t i = 0; i < count && !in.failed(); ++i) {
        RequestedSubscription& filter = r.filters.emplace_back();
        filter.code = read_code(in);
        filter.is_new = read_flag(in);
        filter.shared = read_flag(in);
        filter.member = in.id<SessionId>();
        filter.wait_for = in.id<RouteSerial>();
        filter.replay.epoch = in.id<Epoch>();
        filter.replay.number = in.id<CommandNumber>();
    }
    return r;
}

template <>
UnsubscribeResult read(RecordReader& in) {
    UnsubscribeResult r;
    const uint32_t count = read_count(in, 1);
    for (uint32_t i = 0; i < count && !in.failed(); ++i)
        r.codes.push_back(read_code(in));
    return r;
}

template <>
EnqueueResult read(RecordReader& in) {
    EnqueueResult r;
    r.queued = read_with_hold(in, r.hold_ms);
    r.live_qos0 = in.u32();
    r.dropped_full = in.u32();
    r.rejected = in.u32();
    r.offline_qos0 = in.u32();
    r.no_local = in.u32();
    r.repeat = read_flag(in);
    return r;
}

template <>
EnqueueGroupResult read(RecordReader& in) {
    EnqueueGroupResult r;
    r.queued = read_flag(in);
    r.repeat = read_flag(in);
    r.number = in.id<MessageNumber>();
    return r;
}

template <>
AckResult read(RecordReader& in) {
    AckResult r;
    r.first_unacked = in.id<MessageNumber>();
    r.next = in.id<MessageNumber>();
    r.ignored = in.u32();
    return r;
}

template <>
OutboxPutResult read(RecordReader& in) {
    OutboxPutResult r;
    r.code = read_code(in);
    const uint8_t flags = in.u8();
    r.already_received = (flags & 1U) != 0;
    if ((flags & 2U) != 0) r.hold_ms = in.u16();
    if (flags > 3 || (flags > 1 && r.hold_ms == 0)) in.fail();
    return r;
}

template <>
ReleaseResult read(RecordReader& in) {
    return {read_flag(in)};
}

template <>
RetainResult read(RecordReader& in) {
    return {read_code(in)};
}

template <>
RouteResult read(RecordReader& in) {
    return {in.id<RouteSerial>()};
}

template <>
DetachedResult read(RecordReader& in) {
    return {read_flag(in)};
}

template <>
ReplayResult read(RecordReader& in) {
    ReplayResult r;
    if (read_flag(in)) r.left = read_position(in);
    r.output = read_output(in, r.full);
    if (read_flag(in)) r.then = read_owed(in);
    return r;
}

// The alternative with this index; an index beyond the last fails the reader.
template <std::size_t Index = 0>
CommandResult read_result(RecordReader& in, std::size_t index) {
    if constexpr (Index < std::variant_size_v<CommandResult>) {
        if (index == Index) return read<std::variant_alternative_t<Index, CommandResult>>(in);
        return read_result<Index + 1>(in, index);
    } else {
        in.fail();
        return {};
    }
}

}  // namespace

void write_owed(RecordWriter& out, const OwedReplay& replay) {
    out.text(replay.filter);
    write_position(out, replay.from);
}

OwedReplay read_owed(RecordReader& in) {
    std::string filter(in.text());
    return {std::move(filter), read_position(in)};
}

void encode_answer(std::string& bytes, const Answer& answer) {
    RecordWriter out(bytes);
    out.u8(kVersion);
    out.id(answer.lane.incarnation);
    out.u16(answer.lane.producer);
    out.u8(static_cast<uint8_t>(answer.lane.lane_class));
    out.id(answer.number);
    out.u64(answer.token);
    out.u8(static_cast<uint8_t>(answer.code));
    out.id(answer.expected);
    out.u8(static_cast<uint8_t>(answer.result.index()));
    std::visit(Writer{out}, answer.result);
}

Result<Answer> decode_answer(std::string_view bytes) {
    RecordReader in(bytes);
    const uint8_t version = in.u8();
    Answer answer;
    answer.lane.incarnation = in.id<Incarnation>();
    answer.lane.producer = in.u16();
    const uint8_t lane_class = in.u8();
    answer.number = in.id<CommandNumber>();
    answer.token = in.u64();
    const uint8_t code = in.u8();
    answer.expected = in.id<CommandNumber>();
    const uint8_t index = in.u8();
    if (!in.failed()) answer.result = read_result(in, index);
    const bool good = in.finished() && version == kVersion &&
                      lane_class <= static_cast<uint8_t>(LaneClass::Leader) &&
                      code <= static_cast<uint8_t>(AnswerCode::NotFound);
    if (!good) return Error{ErrorCode::Corrupt, "malformed shard response"};
    answer.lane.lane_class = static_cast<LaneClass>(lane_class);
    answer.code = static_cast<AnswerCode>(code);
    return answer;
}

}  // namespace quorate::cluster
