// Encodes and decodes the requests and replies of history reads; declared in traffic_fields.h.
#include "cluster/exchange/traffic_fields.h"
#include "cluster/shard/record_fields.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {

void write_field(RecordWriter& out, const HistoryRequest& request) {
    const HistoryQuery& query = request.query;
    out.id(request.shard);
    out.u64(request.token);
    out.text(query.client_id);
    out.id(query.session);
    out.text(query.filter);
    write_flag(out, query.after.has_value());
    if (query.after) out.u64(*query.after);
    out.u64(query.through);
    out.u64(query.since_ms);
    out.u64(query.until_ms);
    out.u32(query.messages);
    out.u32(query.bytes);
    write_flag(out, query.newest_first);
    write_flag(out, query.waits);
}

void read_field(RecordReader& in, HistoryRequest& request) {
    HistoryQuery& query = request.query;
    request.shard = in.id<ShardId>();
    request.token = in.u64();
    query.client_id = in.text();
    query.session = in.id<SessionId>();
    query.filter = in.text();
    if (read_flag(in)) query.after = in.u64();
    query.through = in.u64();
    query.since_ms = in.u64();
    query.until_ms = in.u64();
    query.messages = in.u32();
    query.bytes = in.u32();
    query.newest_first = read_flag(in);
    query.waits = read_flag(in);
    if (query.client_id.size() > UINT16_MAX ||
        (!query.filter.empty() && !mqtt::valid_topic_filter(query.filter)))
        in.fail();
}

void write_field(RecordWriter& out, const HistoryReply& reply) {
    const HistoryPage& page = reply.page;
    out.u64(reply.token);
    out.u8(static_cast<uint8_t>(page.code));
    out.id(page.session);
    out.u64(page.next);
    out.u8(static_cast<uint8_t>((page.complete ? 1U : 0U) | (page.timelines.empty() ? 0U : 2U)));
    if (!page.timelines.empty()) page.timelines.write(out);
    out.u64(page.newest);
    out.u32(static_cast<uint32_t>(page.messages.size()));
    for (const HistoryMessage& message : page.messages) {
        out.u64(message.number);
        out.u64(message.time_ms);
        write_flag(out, message.expired);
        out.text(message.flat);
    }
}

void read_field(RecordReader& in, HistoryReply& reply) {
    constexpr std::size_t kMessageBytesMin = 21;
    HistoryPage& page = reply.page;
    reply.token = in.u64();
    const uint8_t code = in.u8();
    page.session = in.id<SessionId>();
    page.next = in.u64();
    const uint8_t flags = in.u8();
    if (flags > 3) return in.fail();
    page.complete = (flags & 1U) != 0;
    if (flags >= 2) page.timelines = Timelines::read(in);
    page.newest = in.u64();
    const uint32_t count = read_count(in, kMessageBytesMin);
    if (code > static_cast<uint8_t>(HistoryCode::Failed) || count > HistoryQuery::kMessagesMax)
        return in.fail();
    page.code = static_cast<HistoryCode>(code);
    page.messages.resize(count);
    for (HistoryMessage& message : page.messages) {
        message.number = in.u64();
        message.time_ms = in.u64();
        message.expired = read_flag(in);
        message.flat = in.text();
        if (!mqtt::decode_message(message.flat)) return in.fail();
    }
}

}  // namespace quorate::cluster
