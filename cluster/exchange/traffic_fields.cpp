// Long, because every member of a parcel is written and read here, side by side.
#include "cluster/exchange/traffic_fields.h"

#include <utility>

#include "cluster/shard/answer_codec.h"
#include "cluster/shard/record_fields.h"
#include "cluster/stream/flat_run.h"
#include "proto/mqtt/message.h"

namespace quorate::cluster {
namespace {

constexpr uint32_t kEvictedBit = 1U << 31U;      // beside the shard of a LetGoRequest
constexpr uint32_t kAssociationBit = 1U << 30U;  // the same

constexpr uint64_t kOvertakenBit = uint64_t{1} << 63U;  // beside StreamItem::done

// A batch's bytes are judged by reading it as its receiver will.
template <typename Batch, typename Check>
void read_batch(RecordReader& in, Batch& batch, Check&& check) {
    batch.count = in.u32();
    const std::string_view bytes = in.text();
    RecordReader items(bytes);
    uint32_t count = 0;
    while (!items.rest().empty() && !items.failed() && count <= batch.count) {
        check(items);
        ++count;
    }
    if (in.failed() || items.failed() || count != batch.count) return in.fail();
    batch.bytes = bytes;
}

template <typename Batch>
void write_batch(RecordWriter& out, const Batch& batch) {
    out.u32(batch.count);
    out.text(batch.bytes);
}

void check_message(RecordReader& in) {
    if (!mqtt::decode_message(in.text())) in.fail();
}

template <typename Enum>
Enum read_enum(RecordReader& in, Enum last) {
    const uint8_t value = in.u8();
    if (value > static_cast<uint8_t>(last)) in.fail();
    return in.failed() ? Enum{} : static_cast<Enum>(value);
}

SharedBytes read_message(RecordReader& in) {
    const std::string_view flat = in.text();
    if (!mqtt::decode_message(flat)) {
        in.fail();
        return {};
    }
    return SharedBytes(as_bytes(flat));
}

// `retained`: some may be, because an owner has written them already.
SharedBytes read_run(RecordReader& in, bool retained) {
    const std::string_view run = in.text();
    if (is_run(run, retained)) return SharedBytes(as_bytes(run));
    in.fail();
    return {};
}

template <typename Value>
void write_optional(RecordWriter& out, const std::optional<Value>& value) {
    write_flag(out, value.has_value());
    if (value) value->write(out);
}

void write_cursor(RecordWriter& out, const RetainedCursor& cursor) {
    out.id(cursor.shard);
    out.text(cursor.after);
}

RetainedCursor read_cursor(RecordReader& in) {
    const auto shard = in.id<ShardId>();
    return {shard, std::string(in.text())};
}

}  // namespace

void write_field(RecordWriter& out, const CommandParcel& batch) {
    write_batch(out, batch);
}
void read_field(RecordReader& in, CommandParcel& batch) {
    read_batch(in, batch, [](RecordReader& item) {
        (void)item.id<GroupId>();
        // Once it is in a log, no replica of the group could go past it.
        if (!decode_command(item.text()).ok()) item.fail();
    });
}

void write_field(RecordWriter& out, const PublishBatch& batch) {
    write_batch(out, batch);
}
void read_field(RecordReader& in, PublishBatch& batch) {
    read_batch(in, batch, [](RecordReader& item) {
        (void)item.u64();
        (void)item.u8();
        check_message(item);
    });
}

void write_field(RecordWriter& out, const GroupBatch& batch) {
    write_batch(out, batch);
}
void read_field(RecordReader& in, GroupBatch& batch) {
    read_batch(in, batch, [](RecordReader& item) {
        (void)item.id<ShardId>();
        (void)item.text();
        (void)item.u64();
        check_message(item);
    });
}

void write_field(RecordWriter& out, const DeliveryBatch& batch) {
    write_batch(out, batch);
}
void read_field(RecordReader& in, DeliveryBatch& batch) {
    read_batch(in, batch, [&batch](RecordReader& item) {
        if (!batch.check(item)) item.fail();
    });
}

void write_field(RecordWriter& out, const PayloadNumber& number) {
    out.id(number);
}
void read_field(RecordReader& in, PayloadNumber& number) {
    number = in.id<PayloadNumber>();
}

void write_field(RecordWriter& out, const TakenBatch::Taken& taken) {
    out.u64(taken.ticket);
    write_with_hold(out, taken.receivers, taken.hold_ms);
    out.u8(static_cast<uint8_t>(taken.code));
}
void read_field(RecordReader& in, TakenBatch::Taken& taken) {
    taken.ticket = in.u64();
    taken.receivers = read_with_hold(in, taken.hold_ms);
    taken.code = static_cast<mqtt::ReasonCode>(in.u8());
}

constexpr uint8_t kGroupBarrier = 6;

void write_field(RecordWriter& out, const GroupPublish& publish) {
    out.id(publish.group.shard);
    out.text(publish.group.group);
    out.u64(publish.ticket);
    out.text(publish.message.text());
    write_optional(out, publish.source);
    if (publish.barrier) return out.u8(kGroupBarrier);
    const unsigned kind = publish.for_part ? 2 + static_cast<unsigned>(*publish.for_part) : 0;
    out.u8(static_cast<uint8_t>(publish.to_outbox ? 1 : kind));
}
void read_field(RecordReader& in, GroupPublish& publish) {
    publish.group.shard = in.id<ShardId>();
    publish.group.group = in.text();
    publish.ticket = in.u64();
    publish.message = read_message(in);
    if (read_flag(in)) publish.source = OutboxSource::read(in);
    const uint8_t kind = in.u8();
    publish.to_outbox = kind == 1;
    publish.barrier = kind == kGroupBarrier;
    if (kind >= 2 && !publish.barrier) publish.for_part = static_cast<PartLoad>(kind - 2);
    if (publish.for_part && (publish.for_part >= PartLoad::Closed || publish.source)) in.fail();
    // An outbox waits for an answer under the source's number.
    if (publish.to_outbox && !publish.source) in.fail();
}

void write_field(RecordWriter& out, const Want& want) {
    out.id(want.shard);
    out.id(want.session);
    out.id(want.epoch);
    out.id(want.next);
    out.u32(want.credit);
    out.u64(want.received);
    out.u64(want.room);
    out.u8(static_cast<uint8_t>((want.again ? 1U : 0U) | (want.window != 0 ? 2U : 0U)));
    if (want.window != 0) out.u16(want.window);
}
void read_field(RecordReader& in, Want& want) {
    want.shard = in.id<ShardId>();
    want.session = in.id<SessionId>();
    want.epoch = in.id<Epoch>();
    want.next = in.id<MessageNumber>();
    want.credit = in.u32();
    want.received = in.u64();
    want.room = in.u64();
    const uint8_t flags = in.u8();
    want.again = (flags & 1U) != 0;
    if (flags < 2) return;
    want.window = in.u16();
    if (flags > 3 || want.window == 0) in.fail();
}

void write_field(RecordWriter& out, const SharedAck& ack) {
    out.id(ack.shard);
    out.u64(ack.ticket);
    out.u8(static_cast<uint8_t>(ack.kind));
    write_connection(out, ack.connection);
    out.id(ack.term);
}
void read_field(RecordReader& in, SharedAck& ack) {
    ack.shard = in.id<ShardId>();
    ack.ticket = in.u64();
    ack.kind = read_enum(in, SharedAck::Kind::Dropped);
    ack.connection = read_connection(in);
    ack.term = in.id<Term>();
}

void write_field(RecordWriter& out, const SharedPresence& presence) {
    out.id(presence.shard);
    out.text(presence.group);
    presence.member.write(out);
    out.u8(static_cast<uint8_t>((presence.connected ? 1U : 0U) | (presence.room ? 2U : 0U) |
                                (presence.stranded != 0 ? 4U : 0U)));
    if (presence.stranded != 0) out.u32(presence.stranded);
    if (!presence.room) return;
    out.u32(*presence.room);
    out.id(presence.term);
}
void read_field(RecordReader& in, SharedPresence& presence) {
    presence.shard = in.id<ShardId>();
    presence.group = in.text();
    presence.member = Destination::read(in);
    const uint8_t flags = in.u8();
    if (flags > 3) presence.stranded = in.u32();
    if (flags > 7 || (flags > 3 && presence.stranded == 0)) in.fail();
    presence.connected = (flags & 1U) != 0;
    if ((flags & 2U) == 0) return;
    presence.room = in.u32();
    presence.term = in.id<Term>();
}

void write_field(RecordWriter& out, const BacklogNotice& notice) {
    write_connection(out, notice.connection);
}

void read_field(RecordReader& in, BacklogNotice& notice) {
    notice.connection = read_connection(in);
}

// Who asks is named, because a query of a durable session goes on from the worker of its shard to
// that of the topics, which answers the loop. Node 0: a loop of the sender.
void write_field(RecordWriter& out, const RetainedQuery& query) {
    out.id(query.from.node);
    out.id(query.from.port);
    out.u64(query.token);
    out.text(query.filter);
    write_cursor(out, query.at);
    const bool bounded = query.durable && query.durable->small_bytes != 0;
    out.u8(static_cast<uint8_t>(static_cast<unsigned>(query.kind) << 1U |
                                (query.whole_worker ? 1U : 0U) | (bounded ? 0x80U : 0U)));
    out.u32(query.room);
    write_flag(out, query.durable.has_value());
    if (!query.durable) return;
    out.id(query.durable->shard);
    out.id(query.durable->session);
    out.text(query.durable->filter);
    out.id(query.durable->replay.epoch);
    out.id(query.durable->replay.number);
    write_cursor(out, query.durable->from);
    write_flag(out, query.durable->then.has_value());
    if (query.durable->then) out.id(*query.durable->then);
    if (bounded) out.u32(query.durable->small_bytes);
}
void read_field(RecordReader& in, RetainedQuery& query) {
    query.from.node = in.id<Incarnation>();
    query.from.port = in.id<PortId>();
    query.token = in.u64();
    query.filter = in.text();
    query.at = read_cursor(in);
    const uint8_t flags = in.u8();
    query.whole_worker = (flags & 1U) != 0;
    query.kind = static_cast<RetainedQuery::Kind>((flags & 0x7FU) >> 1U);
    const bool bounded = (flags & 0x80U) != 0;
    query.room = in.u32();
    const bool of_durable = read_flag(in);
    using Kind = RetainedQuery::Kind;
    const bool reads_nothing = query.kind == Kind::RouteCheck || query.kind == Kind::End;
    if (query.kind > Kind::Ahead || (query.whole_worker && flags != 1) ||
        ((query.kind > Kind::SmallPage || bounded) && !of_durable) ||
        (reads_nothing && query.room != 0)) {
        in.fail();
    }
    if (!of_durable) return;
    RetainedQuery::Durable durable;
    durable.shard = in.id<ShardId>();
    durable.session = in.id<SessionId>();
    durable.filter = in.text();
    durable.replay.epoch = in.id<Epoch>();
    durable.replay.number = in.id<CommandNumber>();
    durable.from = read_cursor(in);
    if (read_flag(in)) durable.then = in.id<ShardId>();
    if (bounded) durable.small_bytes = in.u32();
    if (bounded && durable.small_bytes == 0) in.fail();
    query.durable = std::move(durable);
}

void write_field(RecordWriter& out, const RetainedPage& page) {
    out.u64(page.token);
    out.id(page.worker);
    write_flag(out, page.next.has_value());
    if (page.next) write_cursor(out, *page.next);
    out.u32(static_cast<uint32_t>(page.messages.size()));
    for (const SharedBytes& flat : page.messages)
        out.text(flat.text());
    write_output(out, page.full, page.output);
    write_flag(out, page.noted);
    write_flag(out, page.then.has_value());
    if (page.then) write_owed(out, *page.then);
}
void read_field(RecordReader& in, RetainedPage& page) {
    page.token = in.u64();
    page.worker = in.id<WorkerId>();
    if (read_flag(in)) page.next = read_cursor(in);
    const uint32_t count = read_count(in, sizeof(uint32_t));
    page.messages.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i)
        page.messages.push_back(read_message(in));
    page.output = read_output(in, page.full);
    page.noted = read_flag(in);
    if (read_flag(in)) page.then = read_owed(in);
}

void write_field(RecordWriter& out, const HandOver& entry) {
    entry.source.write(out);
    out.text(entry.group);
    out.text(entry.message.text());
    out.id(entry.term);
    out.u32(entry.attempt);
    out.id(entry.prev);
}
void read_field(RecordReader& in, HandOver& entry) {
    entry.source = OutboxSource::read(in);
    entry.group = in.text();
    entry.message = read_message(in);
    entry.term = in.id<Term>();
    entry.attempt = in.u32();
    entry.prev = in.id<OutboxNumber>();
}

void write_field(RecordWriter& out, const HandOverDone& done) {
    write_with_hold(out, done.source.value(), done.hold_ms);
    done.target.write(out);
    out.id(done.number);
}
void read_field(RecordReader& in, HandOverDone& done) {
    done.source = ShardId(read_with_hold(in, done.hold_ms));
    done.target = OutboxTarget::read(in);
    done.number = in.id<OutboxNumber>();
}

void write_field(RecordWriter& out, const SharedDelivery& delivery) {
    write_connection(out, delivery.connection);
    out.u64(delivery.ticket);
    out.id(delivery.shard);
    out.u8(
        static_cast<uint8_t>(static_cast<unsigned>(delivery.qos) | (delivery.ordered ? 4U : 0U)));
    out.u64(delivery.group_hash);
    out.text(delivery.message.text());
    out.id(delivery.term);
    out.u64(delivery.number);
    out.u64(delivery.done);
    write_optional(out, delivery.source);
}
void read_field(RecordReader& in, SharedDelivery& delivery) {
    delivery.connection = read_connection(in);
    delivery.ticket = in.u64();
    delivery.shard = in.id<ShardId>();
    const uint8_t flags = in.u8();
    if ((flags & ~4U) > 2) return in.fail();
    delivery.qos = static_cast<mqtt::QoS>(flags & 3U);
    delivery.ordered = (flags & 4U) != 0;
    delivery.group_hash = in.u64();
    delivery.message = read_message(in);
    delivery.term = in.id<Term>();
    delivery.number = in.u64();
    delivery.done = in.u64();
    if (read_flag(in)) delivery.source = OutboxSource::read(in);
}

void write_field(RecordWriter& out, const LetGoRequest& request) {
    out.u32(request.shard.value() | (request.let_go.evicted ? kEvictedBit : 0) |
            (request.let_go.association ? kAssociationBit : 0));
    write_connection(out, request.let_go.connection);
    out.id(request.let_go.session);
    out.id(request.let_go.epoch);
}
void read_field(RecordReader& in, LetGoRequest& request) {
    const uint32_t shard = in.u32();
    request.shard = ShardId(shard & ~(kEvictedBit | kAssociationBit));
    request.let_go.evicted = (shard & kEvictedBit) != 0;
    request.let_go.association = (shard & kAssociationBit) != 0;
    request.let_go.connection = read_connection(in);
    request.let_go.session = in.id<SessionId>();
    request.let_go.epoch = in.id<Epoch>();
}

void write_field(RecordWriter& out, const GroupAnswer& answer) {
    std::string bytes;
    encode_answer(bytes, answer.answer);
    out.id(answer.group);
    out.text(bytes);
}
void read_field(RecordReader& in, GroupAnswer& answer) {
    answer.group = in.id<GroupId>();
    auto decoded = decode_answer(in.text());
    if (!decoded.ok()) return in.fail();
    answer.answer = std::move(decoded).value();
}

void write_field(RecordWriter& out, const StreamParcel& stream) {
    out.id(stream.shard);
    out.id(stream.loop);
    write_flag(out, stream.begin.has_value());
    if (stream.begin) {
        out.u32(stream.begin->attempt);
        out.id(stream.begin->term);
        out.u64(stream.begin->first);
    }
    out.u32(static_cast<uint32_t>(stream.items.size()));
    for (const StreamItem& item : stream.items) {
        out.u32(item.attempt);
        out.u64(item.number);
        out.u64(item.prev);
        out.u64(item.done | (item.overtaken ? kOvertakenBit : 0));
        out.text(item.message.text());
    }
}
void read_field(RecordReader& in, StreamParcel& stream) {
    constexpr std::size_t kItemMin = 32;
    stream.shard = in.id<ShardId>();
    stream.loop = in.id<LoopId>();
    if (read_flag(in)) {
        StreamBegin& begin = stream.begin.emplace();
        begin.attempt = in.u32();
        begin.term = in.id<Term>();
        begin.first = in.u64();
    }
    const uint32_t count = read_count(in, kItemMin);
    stream.items.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i) {
        StreamItem& item = stream.items.emplace_back();
        item.attempt = in.u32();
        item.number = in.u64();
        item.prev = in.u64();
        const uint64_t done = in.u64();
        item.done = done & ~kOvertakenBit;
        item.overtaken = (done & kOvertakenBit) != 0;
        item.message = item.number == 0 ? read_run(in, false) : read_message(in);
    }
}

void write_field(RecordWriter& out, const StreamAnswer& answer) {
    out.id(answer.shard);
    out.u32(answer.attempt);
    write_flag(out, answer.refused);
    out.u64(answer.number);
    write_with_hold(out, answer.receivers, answer.hold_ms);
    out.u8(static_cast<uint8_t>(answer.code));
}
void read_field(RecordReader& in, StreamAnswer& answer) {
    answer.shard = in.id<ShardId>();
    answer.attempt = in.u32();
    answer.refused = read_flag(in);
    answer.number = in.u64();
    answer.receivers = read_with_hold(in, answer.hold_ms);
    answer.code = static_cast<mqtt::ReasonCode>(in.u8());
}

void write_field(RecordWriter& out, const NodeCopy& each) {
    out.id(each.to);
    out.u64(each.copy.number);
    out.id(each.copy.fence.source);
    out.id(each.copy.fence.term);
    write_optional(out, each.copy.source);
    out.text(each.copy.message.text());
}
void read_field(RecordReader& in, NodeCopy& each) {
    each.to = in.id<Incarnation>();
    each.copy.number = in.u64();
    each.copy.fence.source = in.id<ShardId>();
    each.copy.fence.term = in.id<Term>();
    if (read_flag(in)) each.copy.source = OutboxSource::read(in);
    each.copy.message = each.copy.number == 0 ? read_run(in, true) : read_message(in);
}

void write_field(RecordWriter& out, const NodeCopyAnswer& answer) {
    out.id(answer.fence.source);
    out.id(answer.fence.term);
    out.id(answer.at);
    out.u64(answer.number);
    out.u8(static_cast<uint8_t>(answer.verdict));
    write_with_hold(out, answer.receivers, answer.hold_ms);
    write_flag(out, answer.rejected);
}
void read_field(RecordReader& in, NodeCopyAnswer& answer) {
    answer.fence.source = in.id<ShardId>();
    answer.fence.term = in.id<Term>();
    answer.at = in.id<Incarnation>();
    answer.number = in.u64();
    answer.verdict = read_enum(in, CopyVerdict::Fenced);
    answer.receivers = read_with_hold(in, answer.hold_ms);
    answer.rejected = read_flag(in);
}

void write_field(RecordWriter& out, const Receipt& receipt) {
    out.id(receipt.shard);
    out.u64(receipt.token);
    out.text(receipt.topic);
}
void read_field(RecordReader& in, Receipt& receipt) {
    receipt.shard = in.id<ShardId>();
    receipt.token = in.u64();
    receipt.topic = in.text();
    if (receipt.topic.size() > UINT16_MAX) in.fail();
}

void write_field(RecordWriter& out, const TransferNotice& notice) {
    out.id(notice.shard);
    out.id(notice.term);
    out.u64(notice.round);
    out.u8(static_cast<uint8_t>(notice.step));
}
void read_field(RecordReader& in, TransferNotice& notice) {
    notice.shard = in.id<ShardId>();
    notice.term = in.id<Term>();
    notice.round = in.u64();
    notice.step = read_enum(in, TransferNotice::Step::Resume);
}

void write_field(RecordWriter& out, const TransferAck& ack) {
    out.id(ack.shard);
    out.u64(ack.round);
    out.u16(ack.threads);
}
void read_field(RecordReader& in, TransferAck& ack) {
    ack.shard = in.id<ShardId>();
    ack.round = in.u64();
    ack.threads = in.u16();
}

void write_field(RecordWriter& out, const WitnessQuery& query) {
    out.id(query.shard);
    out.id(query.via);
    out.u64(query.token);
}
void read_field(RecordReader& in, WitnessQuery& query) {
    query.shard = in.id<ShardId>();
    query.via = in.id<ShardId>();
    query.token = in.u64();
    if (query.token == 0) in.fail();
}

void write_field(RecordWriter& out, const WitnessReport& report) {
    out.id(report.shard);
    out.id(report.replica);
    out.id(report.term);
    out.u64(report.token);
}
void read_field(RecordReader& in, WitnessReport& report) {
    report.shard = in.id<ShardId>();
    report.replica = in.id<ReplicaId>();
    report.term = in.id<Term>();
    report.token = in.u64();
}

void write_field(RecordWriter& out, const OutboxQuery& query) {
    out.id(query.shard);
    write_connection(out, query.connection);
    out.u64(query.publisher);
    write_flag(out, query.wills);
}
void read_field(RecordReader& in, OutboxQuery& query) {
    query.shard = in.id<ShardId>();
    query.connection = read_connection(in);
    query.publisher = in.u64();
    query.wills = read_flag(in);
}

void write_field(RecordWriter& out, const OutboxReport& report) {
    write_connection(out, report.connection);
    write_flag(out, report.wills);
    write_flag(out, report.done);
    out.u32(static_cast<uint32_t>(report.topics.size()));
    for (const uint64_t topic : report.topics)
        out.u64(topic);
}
void read_field(RecordReader& in, OutboxReport& report) {
    report.connection = read_connection(in);
    report.wills = read_flag(in);
    report.done = read_flag(in);
    const uint32_t count = read_count(in, sizeof(uint64_t));
    for (uint32_t i = 0; i < count; ++i)
        report.topics.push_back(in.u64());
}

}  // namespace quorate::cluster
