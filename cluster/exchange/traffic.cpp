#include "cluster/exchange/traffic.h"

namespace quorate::cluster {
namespace {

// A length that is known only after what it measures was written.
std::size_t reserve_length(std::string& bytes) {
    bytes.append(sizeof(uint32_t), '\0');
    return bytes.size();
}

void fill_length(std::string& bytes, std::size_t start) {
    const auto size = static_cast<uint32_t>(bytes.size() - start);
    for (std::size_t i = 0; i < sizeof(uint32_t); ++i) {
        bytes[start - sizeof(uint32_t) + i] = static_cast<char>(size >> (8 * i));
    }
}

constexpr uint8_t kDup = 1;
constexpr uint8_t kPubrecKnown = 2;
constexpr uint8_t kRetain = 4;
constexpr uint8_t kOwnPacketId = 8;  // it follows the QoS
constexpr uint8_t kReplayed = 16;
// The message has no payload, and is followed by the u32 place of one in the batch.
constexpr uint8_t kSharedPayload = 32;
constexpr uint8_t kGroupHash = 64;  // it follows the packet ID

}  // namespace

void PublishBatch::add(Ticket ticket, uint8_t flags, const mqtt::MessageView& message) {
    RecordWriter out(bytes);
    out.u64(ticket);
    out.u8(flags);
    const std::size_t start = reserve_length(bytes);
    mqtt::encode_message(bytes, message);
    fill_length(bytes, start);
    ++count;
}

void PublishBatch::add(Ticket ticket, mqtt::MessageView message, const SharedBytes& payload) {
    std::string index;
    RecordWriter(index).u32(static_cast<uint32_t>(blocks.size()));
    message.payload = index;
    add(ticket, kInBlock, message);
    blocks.push_back(payload);
}

void PublishBatch::add(const Series& series) {
    bytes.append(sizeof(Ticket) + sizeof(uint8_t), '\0').append(series.bytes);
    ++count;
}

void GroupBatch::add(const GroupRoute& group, Ticket ticket, const mqtt::MessageView& message) {
    RecordWriter out(bytes);
    out.id(group.shard);
    out.text(group.group);
    out.u64(ticket);
    const std::size_t start = reserve_length(bytes);
    mqtt::encode_message(bytes, message);
    fill_length(bytes, start);
    ++count;
}

uint64_t HistoryReply::message_bytes() const {
    uint64_t sum = 0;
    for (const HistoryMessage& message : page.messages)
        sum += message.flat.size();
    return sum;
}

uint64_t LoopParcel::message_bytes() const {
    uint64_t sum = publishes.bytes.size() + deliveries.memory_bytes();
    for (const SharedBytes& payload : publishes.blocks)
        sum += payload.size();
    for (const SharedDelivery& delivery : shared)
        sum += delivery.message.size();
    for (const HistoryReply& reply : history_replies)
        sum += reply.message_bytes();
    return sum;
}

void WorkerParcel::add_live(Ticket ticket, mqtt::MessageView message, const SharedBytes& payload) {
    message.payload = {};
    live.add(ticket, kSharedPayload, message);
    live_payloads.push_back(payload);
}

bool WorkerParcel::is_light_group_traffic() const {
    constexpr uint32_t kItemsMax = 16;
    constexpr std::size_t kBytesMax = std::size_t{64} << 10U;
    return additions > 0 && additions <= kItemsMax && group_batch.bytes.size() <= kBytesMax &&
           additions == group_batch.count + shared_acks.size();
}

uint64_t WorkerParcel::message_bytes() const {
    uint64_t sum = owned.bytes.size() + live.bytes.size() + group_batch.bytes.size();
    // Those of one message for several shards follow each other.
    const std::byte* previous = nullptr;
    for (const SharedBytes& payload : live_payloads) {
        if (std::exchange(previous, payload.view().data()) != payload.view().data())
            sum += payload.size();
    }
    for (const GroupPublish& publish : groups)
        sum += publish.message.size();
    for (const HandOver& entry : hand_overs)
        sum += entry.message.size();
    for (const StreamParcel& stream : streams) {
        for (const StreamItem& item : stream.items)
            sum += item.message.size();
    }
    for (const NodeCopy& each : copies)
        sum += each.copy.message.size();
    for (const HistoryReply& reply : history_replies)
        sum += reply.message_bytes();
    return sum;
}

std::size_t CommandParcel::begin(GroupId group) {
    RecordWriter(bytes).id(group);
    ++count;
    return reserve_length(bytes);
}

void CommandParcel::end(std::size_t position) {
    fill_length(bytes, position);
}

void DeliveryBatch::add_head(const DeliveryView& delivery) {
    RecordWriter out(bytes);
    write_connection(out, delivery.connection);
    out.id(delivery.session);
    out.id(delivery.epoch);
    out.id(delivery.number);
    out.id(delivery.from);
    out.id(delivery.term);
    const bool own_id = delivery.packet_id.value() != 0;
    out.u8(static_cast<uint8_t>(
        (delivery.dup ? kDup : 0) | (delivery.pubrec_known ? kPubrecKnown : 0) |
        (delivery.retain ? kRetain : 0) | (own_id ? kOwnPacketId : 0) |
        (delivery.group_hash != 0 ? kGroupHash : 0) | (delivery.replayed ? kReplayed : 0) |
        (delivery.payload != nullptr ? kSharedPayload : 0)));
    out.u8(static_cast<uint8_t>(delivery.qos));
    if (own_id) out.id(delivery.packet_id);
    if (delivery.group_hash != 0) out.u64(delivery.group_hash);
    out.u32(static_cast<uint32_t>(delivery.subscription_ids.size()));
    for (const uint32_t id : delivery.subscription_ids)
        out.u32(id);
    ++count;
}

void DeliveryBatch::add(const DeliveryView& delivery) {
    add_head(delivery);
    const std::size_t start = reserve_length(bytes);
    if (delivery.payload == nullptr) [[likely]] {
        mqtt::encode_message(bytes, delivery.message);
        return fill_length(bytes, start);
    }
    mqtt::MessageView rest = delivery.message;
    rest.payload = {};
    mqtt::encode_message(bytes, rest);
    fill_length(bytes, start);
    const auto [place, added] =
        places_.emplace(delivery.payload->view().data(), static_cast<uint32_t>(payloads.size()));
    if (added) payloads.push_back(*delivery.payload);
    RecordWriter(bytes).u32(place->second);
}

uint64_t DeliveryBatch::memory_bytes() const {
    uint64_t sum = bytes.size();
    for (const SharedBytes& payload : payloads)
        sum += payload.size();
    return sum;
}

void DeliveryBatch::add_flat(const DeliveryView& delivery, std::string_view flat) {
    ASSERT(delivery.payload == nullptr, "a flat message has its payload");
    add_head(delivery);
    RecordWriter(bytes).text(flat);
}

bool DeliveryBatch::check(RecordReader& in) {
    (void)read_connection(in);
    (void)in.id<SessionId>();
    (void)in.id<Epoch>();
    (void)in.id<MessageNumber>();
    (void)in.id<MessageNumber>();
    (void)in.id<Term>();
    const uint8_t flags = in.u8();
    const uint8_t qos = in.u8();
    if ((flags & kOwnPacketId) != 0 && in.u16() == 0) return false;
    if ((flags & kGroupHash) != 0 && in.u64() == 0) return false;
    const uint32_t ids = in.u32();
    if (ids > in.rest().size() / sizeof(uint32_t)) return false;
    (void)in.raw(ids * sizeof(uint32_t));
    const auto message = mqtt::decode_message(in.text());
    if ((flags & kSharedPayload) != 0) {
        const uint32_t place = in.u32();
        if (place > payloads.size() || !message || !message->payload.empty()) return false;
        if (place == payloads.size()) payloads.emplace_back();
    }
    return message.has_value() && !in.failed() && flags < 2 * kGroupHash &&
           qos <= static_cast<uint8_t>(mqtt::QoS::ExactlyOnce);
}

DeliveryView DeliveryBatch::read(RecordReader& in, std::vector<uint32_t>& ids) const {
    DeliveryView delivery;
    delivery.connection = read_connection(in);
    delivery.session = in.id<SessionId>();
    delivery.epoch = in.id<Epoch>();
    delivery.number = in.id<MessageNumber>();
    delivery.from = in.id<MessageNumber>();
    delivery.term = in.id<Term>();
    const uint8_t flags = in.u8();
    delivery.dup = (flags & kDup) != 0;
    delivery.pubrec_known = (flags & kPubrecKnown) != 0;
    delivery.retain = (flags & kRetain) != 0;
    delivery.qos = static_cast<mqtt::QoS>(in.u8());
    if ((flags & kOwnPacketId) != 0) delivery.packet_id = in.id<PacketId>();
    if ((flags & kGroupHash) != 0) delivery.group_hash = in.u64();
    ids.resize(in.u32());
    for (uint32_t& id : ids)
        id = in.u32();
    delivery.subscription_ids = ids;
    const auto message = mqtt::decode_message(in.text());
    ASSERT(message.has_value() && !in.failed(), "a batch holds what this process encoded");
    delivery.message = *message;
    if ((flags & kSharedPayload) != 0) [[unlikely]] {
        delivery.payload = &payloads.at(in.u32());
        delivery.message.payload = delivery.payload->text();
    }
    delivery.replayed = (flags & kReplayed) != 0;
    delivery.published_retained = message->retain;
    delivery.message.qos = delivery.qos;
    delivery.message.retain = delivery.retain;
    return delivery;
}

}  // namespace quorate::cluster
