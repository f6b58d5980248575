#include "broker/mqtt/pending_queue.h"

#include <algorithm>
#include <utility>

#include "broker/mqtt/channel.h"
#include "proto/base/assert.h"
#include "proto/mqtt/origin.h"

namespace quorate::broker {
namespace {

// Record: u32 size of what follows | u8 flags | [u64 ticket] | [u64 taken at, u32 expiry] |
// [u16 count, u32 each] | encoded message: without its payload if that is shared, and left out if
// it is shared whole.
constexpr uint8_t kQosBits = 0x03;
constexpr uint8_t kRetain = 0x04;
constexpr uint8_t kShared = 0x08;
constexpr uint8_t kTicket = 0x10;
constexpr uint8_t kExpiry = 0x20;
constexpr uint8_t kSubscriptionIds = 0x40;
constexpr uint8_t kSharedPayload = 0x80;

constexpr std::size_t kIdsMost = 0xFFFF;

std::size_t ids_of(const Offer& offer) {
    return std::min(offer.subscription_ids.size(), kIdsMost);
}

bool shares_payload(const Offer& offer) {
    return offer.message->payload.size() >= PayloadPool::kBytesMin;
}

uint8_t flags_of(const Offer& offer) {
    unsigned flags = static_cast<unsigned>(offer.qos);
    if (offer.retain) flags |= kRetain;
    if (shares_payload(offer)) {
        flags |= kSharedPayload;
    } else if (offer.shared != nullptr) {
        flags |= kShared;
    }
    if (offer.shared_ticket != 0) flags |= kTicket;
    if (offer.message->message_expiry_s) flags |= kExpiry;
    if (!offer.subscription_ids.empty()) flags |= kSubscriptionIds;
    return static_cast<uint8_t>(flags);
}

std::size_t head_size(const Offer& offer) {
    const uint8_t flags = flags_of(offer);
    return 5U + ((flags & kTicket) != 0 ? 8U : 0U) + ((flags & kExpiry) != 0 ? 12U : 0U) +
           ((flags & kSubscriptionIds) != 0 ? 2U + 4U * ids_of(offer) : 0U);
}

// True: the record has shared bytes, which are `shared[at]`.
bool read_pending(std::string_view bytes, const std::deque<SharedBytes>& shared, std::size_t at,
                  PendingQueue::Entry& out) {
    RecordReader record(bytes);
    const uint8_t flags = record.u8();
    out.ticket = (flags & kTicket) != 0 ? record.u64() : 0;
    out.expiry_s.reset();
    out.taken_at = {};
    if ((flags & kExpiry) != 0) {
        out.taken_at = LoopTime(static_cast<LoopTime::rep>(record.u64()));
        out.expiry_s = record.u32();
    }
    out.subscription_ids.clear();
    if ((flags & kSubscriptionIds) != 0) {
        for (uint16_t left = record.u16(); left > 0; --left) {
            out.subscription_ids.push_back(record.u32());
        }
    }
    const auto message =
        mqtt::decode_message((flags & kShared) != 0 ? shared[at].text() : record.rest());
    ASSERT(message.has_value(), "a record that was written here reads back");
    out.message = *message;
    if ((flags & kSharedPayload) != 0) out.message.payload = shared[at].text();
    out.message.qos = static_cast<mqtt::QoS>(flags & kQosBits);
    out.message.retain = (flags & kRetain) != 0;
    return (flags & (kShared | kSharedPayload)) != 0;
}

// Of the oldest record. Unlike read_pending(), it allocates nothing.
std::size_t uncounted_in(std::string_view bytes, const std::deque<SharedBytes>& shared) {
    RecordReader record(bytes);
    const uint8_t flags = record.u8();
    (void)record.raw(((flags & kTicket) != 0 ? 8U : 0U) + ((flags & kExpiry) != 0 ? 12U : 0U));
    if ((flags & kSubscriptionIds) != 0) (void)record.raw(std::size_t{4} * record.u16());
    const std::string_view flat = (flags & kShared) != 0 ? shared.front().text() : record.rest();
    return flat.size() - mqtt::counted_size(flat);
}

}  // namespace

// [MQTT-3.3.2-5] [MQTT-3.3.2-6]
bool PendingQueue::Entry::age(LoopTime now) {
    message.message_expiry_s = expiry_s;
    if (!expiry_s) return true;
    const auto waited =
        std::chrono::duration_cast<std::chrono::seconds>(std::max(LoopTime(0), now - taken_at));
    if (waited.count() >= int64_t{*expiry_s}) return false;
    message.message_expiry_s = *expiry_s - static_cast<uint32_t>(waited.count());
    return true;
}

PendingQueue::~PendingQueue() {
    while (!shared_.empty())
        pop();
}

std::size_t PendingQueue::cost(const Offer& offer) {
    if (shares_payload(offer))
        return head_size(offer) + mqtt::encoded_message_size(*offer.message) + sizeof(SharedBytes);
    return head_size(offer) + (offer.shared != nullptr
                                   ? offer.shared->size() + sizeof(SharedBytes)
                                   : mqtt::encoded_message_size(*offer.message));
}

void PendingQueue::push(LoopTime now, const Offer& offer) {
    const uint8_t flags = flags_of(offer);
    std::size_t in_chunk = head_size(offer);
    if ((flags & kShared) == 0) in_chunk += mqtt::encoded_message_size(*offer.message);
    if ((flags & kSharedPayload) != 0) in_chunk -= offer.message->payload.size();
    if (chunks_.empty() || chunks_.back().records.size() + in_chunk > kChunkBytes) {
        chunks_.push_back({std::exchange(spare_, std::string()), popped_ + count_,
                           shared_popped_ + shared_.size()});
        chunks_.back().records.reserve(std::max(kChunkBytes, in_chunk));
    }
    RecordWriter writer(chunks_.back().records);
    writer.u32(static_cast<uint32_t>(in_chunk - 4));
    writer.u8(flags);
    if ((flags & kTicket) != 0) writer.u64(offer.shared_ticket);
    if ((flags & kExpiry) != 0) {
        writer.u64(static_cast<uint64_t>(now.count()));
        writer.u32(*offer.message->message_expiry_s);
    }
    if ((flags & kSubscriptionIds) != 0) {
        writer.u16(static_cast<uint16_t>(ids_of(offer)));
        for (const uint32_t id : offer.subscription_ids.first(ids_of(offer))) {
            writer.u32(id);
        }
    }
    if ((flags & kSharedPayload) != 0) {
        mqtt::MessageView rest = *offer.message;
        rest.payload = {};
        mqtt::encode_message(chunks_.back().records, rest);
        shared_.push_back(offer.payload_in(context_.payloads));
        context_.queued.add(shared_.back().text(), QueuedBlocks::Kind::Payload);
    } else if ((flags & kShared) != 0) {
        shared_.push_back(*offer.shared);
        context_.queued.add(shared_.back().text(), QueuedBlocks::Kind::Message);
    } else {
        mqtt::encode_message(chunks_.back().records, *offer.message);
    }
    if ((flags & (kShared | kSharedPayload)) != 0) shared_bytes_ += shared_.back().size();
    ++count_;
    bytes_ += cost(offer);
    uncounted_bytes_ += mqtt::uncounted_size(*offer.message);
}

void PendingQueue::front(Entry& out) const {
    ASSERT(count_ != 0, "front() of an empty queue");
    RecordReader chunk(std::string_view(chunks_.front().records).substr(head_));
    (void)read_pending(chunk.text(), shared_, 0, out);
}

void PendingQueue::read(uint64_t from, std::size_t count,
                        const std::function<bool(uint64_t, Entry&)>& visit) const {
    if (count_ == 0) return;
    auto chunk = std::ranges::lower_bound(chunks_, from, {}, &Chunk::records_before);
    if (chunk != chunks_.begin()) --chunk;
    const bool first = chunk == chunks_.begin();
    uint64_t number = (first ? popped_ : chunk->records_before) + 1;
    std::size_t shared = first ? 0 : chunk->shared_before - shared_popped_;
    Entry entry;
    for (std::size_t start = first ? head_ : 0; chunk != chunks_.end(); ++chunk, start = 0) {
        RecordReader records(std::string_view(chunk->records).substr(start));
        for (; !records.rest().empty(); ++number) {
            if (read_pending(records.text(), shared_, shared, entry)) ++shared;
            if (number >= from && (count-- == 0 || !visit(number, entry))) return;
        }
    }
}

void PendingQueue::pop() {
    ASSERT(count_ != 0, "pop() of an empty queue");
    RecordReader chunk(std::string_view(chunks_.front().records).substr(head_));
    const std::string_view record = chunk.text();
    bytes_ -= record.size() + 4;
    if (uncounted_bytes_ != 0) uncounted_bytes_ -= uncounted_in(record, shared_);
    if ((static_cast<uint8_t>(record.front()) & (kShared | kSharedPayload)) != 0) {
        const std::string_view block = shared_.front().text();
        bytes_ -= block.size() + sizeof(SharedBytes);
        shared_bytes_ -= block.size();
        context_.queued.remove(block);
        shared_.pop_front();
        ++shared_popped_;
    }
    head_ += record.size() + 4;
    --count_;
    ++popped_;
    if (head_ < chunks_.front().records.size()) return;
    if (chunks_.front().records.capacity() <= 2 * kChunkBytes) {
        spare_ = std::move(chunks_.front().records);
        spare_.clear();
    }
    chunks_.pop_front();
    head_ = 0;
}

std::size_t PendingQueue::memory_share() const {
    constexpr std::size_t kSamples = 8;
    std::size_t share = bytes_ - shared_bytes_;
    for (std::size_t i = 0; i < kSamples && !shared_.empty(); ++i)
        share += shared_bytes_ / kSamples /
                 context_.queued.holders(shared_[i * shared_.size() / kSamples].text());
    return share;
}

std::size_t PendingQueue::heap_bytes() const {
    std::size_t sum = spare_.capacity() + shared_.size() * sizeof(SharedBytes);
    for (const Chunk& chunk : chunks_) {
        sum += chunk.records.capacity();
    }
    return sum;
}

}  // namespace quorate::broker
