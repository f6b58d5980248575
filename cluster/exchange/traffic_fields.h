// The lists of fields of everything that a parcel carries between nodes; see field_list.h.
//
// Thread: any. Owner: parcel_codec. Errors: a reader that meets what nobody writes fails.
#pragma once

#include <algorithm>
#include <functional>
#include <utility>

#include "cluster/exchange/traffic.h"
#include "cluster/shard/answer_codec.h"
#include "cluster/shard/record_fields.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {

[[nodiscard]] inline bool is_flat_message(std::string_view flat) {
    return mqtt::decode_message(flat).has_value();
}

void message_field(auto& io, auto& message) {
    io(message);
    io.require([&] { return is_flat_message(message.text()); });
}

// What has the number 0 is a run of messages. `retained`: some of those may be, because an owner
// has written them already.
void message_or_run_field(auto& io, auto& message, uint64_t number, bool retained) {
    io(message);
    io.require([&] {
        return number == 0 ? is_run(message.text(), retained) : is_flat_message(message.text());
    });
}

// A batch's bytes are judged by reading each item as its receiver will.
void batch_fields(auto& io, auto& batch, auto valid_item) {
    io(batch.count, batch.bytes);
    if constexpr (Reads<decltype(io)>) {
        RecordReader items(batch.bytes);
        for (uint32_t left = batch.count; left > 0 && !items.failed(); --left) {
            if (!valid_item(batch, items)) items.fail();
        }
        io.require(items.finished());
    }
}

template <>
inline constexpr auto kFields<CopyVerdict> = enum_up_to(CopyVerdict::Fenced);
template <>
inline constexpr auto kFields<HistoryCode> = enum_up_to(HistoryCode::Failed);
template <>
inline constexpr auto kFields<SharedAck::Kind> = enum_up_to(SharedAck::Kind::Failed);
template <>
inline constexpr auto kFields<TransferNotice::Step> = enum_up_to(TransferNotice::Step::Resume);

template <>
inline constexpr auto kFields<CommandParcel> = [](auto& io, auto& c) {
    batch_fields(io, c, [](CommandParcel&, RecordReader& item) {
        (void)item.id<GroupId>();
        // Once it is in a log, no replica of the group could go past it.
        return decode_command(item.text()).ok();
    });
};

template <>
inline constexpr auto kFields<PublishBatch> = [](auto& io, auto& c) {
    batch_fields(io, c, [](PublishBatch&, RecordReader& item) {
        (void)item.u64();
        (void)item.u8();
        return is_flat_message(item.text());
    });
};

template <>
inline constexpr auto kFields<GroupBatch> = [](auto& io, auto& c) {
    batch_fields(io, c, [](GroupBatch&, RecordReader& item) {
        (void)item.id<ShardId>();
        (void)item.text();
        (void)item.u64();
        return is_flat_message(item.text());
    });
};

template <>
inline constexpr auto kFields<DeliveryBatch> = [](auto& io, auto& c) {
    batch_fields(io, c, [](DeliveryBatch& batch, RecordReader& item) { return batch.check(item); });
};

template <>
inline constexpr auto kFields<TakenBatch::Taken> = [](auto& io, auto& c) {
    io(c.ticket);
    number_with_hold(io, c.receivers, c.hold_ms);
    io(c.code);
};

template <>
inline constexpr auto kFields<GroupPublish> = [](auto& io, auto& c) {
    constexpr uint8_t kToOutbox = 1;
    constexpr uint8_t kForPart = 2;  // plus the PartLoad
    constexpr uint8_t kBarrier = 6;
    uint8_t kind = 0;
    if (c.for_part) kind = static_cast<uint8_t>(kForPart + std::to_underlying(*c.for_part));
    if (c.to_outbox) kind = kToOutbox;
    if (c.barrier) kind = kBarrier;
    io(c.group.shard, c.group.group, c.ticket);
    message_field(io, c.message);
    io(c.source, kind);
    if constexpr (Reads<decltype(io)>) {
        c.to_outbox = kind == kToOutbox;
        c.barrier = kind == kBarrier;
        if (kind >= kForPart && !c.barrier) c.for_part = static_cast<PartLoad>(kind - kForPart);
    }
    io.require(!c.for_part || (*c.for_part < PartLoad::Closed && !c.source));
    // An outbox waits for an answer under the source's number.
    io.require(!c.to_outbox || c.source);
};

template <>
inline constexpr auto kFields<Want> = [](auto& io, auto& c) {
    bool has_window = c.window != 0;
    io(c.shard, c.session, c.epoch, c.next, c.credit, c.received, c.room);
    io.bits(c.again, has_window, c.load);
    if (has_window) io.present(c.window);
    if (c.load) io(c.load->earned, c.load->overdue, c.load->stalled);
};

template <>
inline constexpr auto kFields<SharedAck> = [](auto& io, auto& c) {
    io(c.shard, c.ticket, c.kind, c.connection, c.term);
    if (c.kind == SharedAck::Kind::Failed) io(c.failure);
};

template <>
inline constexpr auto kFields<SharedPresence> = [](auto& io, auto& c) {
    bool has_stranded = c.stranded != 0;
    io(c.shard, c.group, c.member);
    io.bits(c.connected, c.room, has_stranded);
    if (has_stranded) io.present(c.stranded);
    if (c.room) io(*c.room, c.term);
};

template <>
inline constexpr auto kFields<BacklogNotice> = [](auto& io, auto& c) { io(c.connection); };

template <>
inline constexpr auto kFields<RetainedCursor> = [](auto& io, auto& c) { io(c.shard, c.after); };

// The query names its sender, because that of a durable session passes from the session's worker to
// the topic's, which answers the loop. Node 0 means a loop of the sending node.
template <>
inline constexpr auto kFields<RetainedQuery> = [](auto& io, auto& c) {
    using Kind = RetainedQuery::Kind;
    bool bounded = c.durable && c.durable->small_bytes != 0;
    io(c.from.node, c.from.port, c.token, c.filter, c.at);
    io.bits(c.whole_worker, wide<6>(c.kind), bounded);
    io(c.room);
    io.bits(c.durable);
    io.require(c.kind <= Kind::Ahead);
    io.require(!c.whole_worker || (c.kind == Kind::Page && !bounded));
    io.require(c.durable || (c.kind <= Kind::SmallPage && !bounded));
    io.require(c.room == 0 || (c.kind != Kind::RouteCheck && c.kind != Kind::End));
    if (!c.durable) return;
    auto& durable = *c.durable;
    io(durable.shard, durable.session, durable.filter, durable.replay, durable.from, durable.then);
    if (bounded) io.present(durable.small_bytes);
};

template <>
inline constexpr auto kFields<RetainedPage> = [](auto& io, auto& c) {
    io(c.token, c.worker, c.next, c.messages);
    io.require(
        [&] { return std::ranges::all_of(c.messages, is_flat_message, &SharedBytes::text); });
    full_with_output(io, c.full, c.output);
    io(c.noted, c.then);
};

template <>
inline constexpr auto kFields<HandOver> = [](auto& io, auto& c) {
    io(c.source, c.group);
    message_field(io, c.message);
    io(c.term, c.attempt, c.prev);
};

template <>
inline constexpr auto kFields<HandOverDone> = [](auto& io, auto& c) {
    number_with_hold(io, c.source, c.hold_ms);
    io(c.target, c.number);
};

template <>
inline constexpr auto kFields<SharedDelivery> = [](auto& io, auto& c) {
    io(c.connection, c.ticket, c.shard);
    io.bits(wide<2>(c.qos), c.ordered);
    io.require(c.qos <= mqtt::QoS::ExactlyOnce);
    io(c.group_hash);
    message_field(io, c.message);
    io(c.term, c.number, c.done, c.source);
};

template <>
inline constexpr auto kFields<LetGoRequest> = [](auto& io, auto& c) {
    io.template bits<uint32_t>(wide<30>(c.shard), c.let_go.association, c.let_go.evicted);
    io(c.let_go.connection, c.let_go.session, c.let_go.epoch);
};

template <>
inline constexpr auto kFields<GroupAnswer> = [](auto& io, auto& c) {
    io(c.group);
    if constexpr (Reads<decltype(io)>) {
        auto decoded = decode_answer(io.record().text());
        io.require(decoded.ok());
        if (decoded.ok()) c.answer = std::move(decoded).value();
    } else {
        std::string bytes;
        encode_answer(bytes, c.answer);
        io(bytes);
    }
};

template <>
inline constexpr auto kFields<StreamBegin> =
    [](auto& io, auto& c) { io(c.attempt, c.term, c.first); };

template <>
inline constexpr auto kFields<StreamItem> = [](auto& io, auto& c) {
    io(c.attempt, c.number, c.prev);
    io.template bits<uint64_t>(wide<63>(c.done), c.overtaken);
    message_or_run_field(io, c.message, c.number, /*retained=*/false);
};

template <>
inline constexpr auto kFields<StreamParcel> =
    [](auto& io, auto& c) { io(c.shard, c.loop, c.begin, c.items); };

template <>
inline constexpr auto kFields<StreamAnswer> = [](auto& io, auto& c) {
    io(c.shard, c.attempt, c.refused, c.number);
    number_with_hold(io, c.receivers, c.hold_ms);
    io(c.code);
};

template <>
inline constexpr auto kFields<NodeCopy> = [](auto& io, auto& c) {
    io(c.to, c.copy.number, c.copy.fence, c.copy.source);
    message_or_run_field(io, c.copy.message, c.copy.number, /*retained=*/true);
};

template <>
inline constexpr auto kFields<NodeCopyAnswer> = [](auto& io, auto& c) {
    io(c.fence, c.at, c.number, c.verdict);
    number_with_hold(io, c.receivers, c.hold_ms);
    io(c.rejected);
};

template <>
inline constexpr auto kFields<Receipt> = [](auto& io, auto& c) {
    io(c.shard, c.token, c.topic);
    io.require(c.topic.size() <= UINT16_MAX);
};

template <>
inline constexpr auto kFields<TransferNotice> =
    [](auto& io, auto& c) { io(c.shard, c.term, c.round, c.step); };

template <>
inline constexpr auto kFields<TransferAck> =
    [](auto& io, auto& c) { io(c.shard, c.round, c.threads); };

template <>
inline constexpr auto kFields<WitnessQuery> = [](auto& io, auto& c) {
    io(c.shard, c.via, c.token);
    io.require(c.token != 0);
};

template <>
inline constexpr auto kFields<WitnessReport> =
    [](auto& io, auto& c) { io(c.shard, c.replica, c.term, c.token); };

template <>
inline constexpr auto kFields<OutboxQuery> =
    [](auto& io, auto& c) { io(c.shard, c.connection, c.publisher, c.wills); };

template <>
inline constexpr auto kFields<OutboxReport> =
    [](auto& io, auto& c) { io(c.connection, c.wills, c.done, c.topics); };

template <>
inline constexpr auto kFields<SurveyQuestion> = [](auto& io, auto& c) {
    io(c.token, c.filters);
    io.require([&] {
        if (c.filters.empty() || c.filters.size() > SurveyQuestion::kBytesMax) return false;
        RecordReader filters(c.filters.text());
        for (std::size_t count = 0; count < SurveyQuestion::kFiltersMax && !filters.rest().empty();
             ++count) {
            if (!mqtt::parse_filter(filters.text())) return false;
        }
        return filters.finished();
    });
};

template <>
inline constexpr auto kFields<ShardTerm> = [](auto& io, auto& c) {
    io(c.shard, c.replica, c.term);
    io.require(c.term != Term());
};

// The IDs must be strictly ascending, so that no voter counts twice towards a quorum.
[[nodiscard]] inline bool are_voters(const std::vector<ReplicaId>& ids) {
    return ids.empty() || (ids.front() != ReplicaId() &&
                           std::ranges::adjacent_find(ids, std::greater_equal()) == ids.end());
}

template <>
inline constexpr auto kFields<ShardFinding> = [](auto& io, auto& c) {
    io(c.leader, c.voters, c.outgoing);
    io.require([&] { return !c.voters.empty() && are_voters(c.voters) && are_voters(c.outgoing); });
    using Bits = decltype(ShardFinding::maybe);
    for (std::size_t first = 0; first < c.maybe.size(); first += 64) {
        uint64_t word = (c.maybe >> first & Bits(UINT64_MAX)).to_ullong();
        io(word);
        if constexpr (Reads<decltype(io)>) c.maybe |= Bits(word) << first;
    }
};

template <>
inline constexpr auto kFields<SurveyAnswer> =
    [](auto& io, auto& c) { io(c.token, c.led, c.followed); };

template <>
inline constexpr auto kFields<HistoryQuery> = [](auto& io, auto& c) {
    io(c.client_id, c.session, c.filter, c.after, c.through, c.since_ms, c.until_ms, c.messages,
       c.bytes, c.newest_first, c.waits);
    io.require(c.client_id.size() <= UINT16_MAX);
    io.require([&] { return c.filter.empty() || mqtt::valid_topic_filter(c.filter); });
};

template <>
inline constexpr auto kFields<HistoryRequest> =
    [](auto& io, auto& c) { io(c.shard, c.token, c.query); };

template <>
inline constexpr auto kFields<HistoryMessage> = [](auto& io, auto& c) {
    io(c.number, c.time_ms, c.expired, c.flat);
    io.require([&] { return is_flat_message(c.flat); });
};

template <>
inline constexpr auto kFields<HistoryPage> = [](auto& io, auto& c) {
    bool has_timelines = !c.timelines.empty();
    io(c.code, c.session, c.next);
    io.bits(c.complete, has_timelines);
    if (has_timelines) io(c.timelines);
    io(c.newest, c.messages);
    io.require(c.messages.size() <= HistoryQuery::kMessagesMax);
};

template <>
inline constexpr auto kFields<HistoryReply> = [](auto& io, auto& c) { io(c.token, c.page); };

}  // namespace quorate::cluster
