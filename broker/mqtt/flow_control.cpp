#include "broker/mqtt/flow_control.h"

#include <algorithm>

#include "proto/base/assert.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kFirstCapacity = 8;
constexpr uint32_t kTicketMask = 0x7FFFFFFF;  // the caller keeps the top bit for itself

}  // namespace

void OutgoingWindow::reset(uint64_t first, uint16_t limit) {
    ASSERT(first > 0 && limit > 0, "a window has a beginning and room");
    *this = OutgoingWindow();
    first_ = first;
    next_ = first;
    limit_ = limit;
}

bool OutgoingWindow::take(uint64_t number, Slot slot, uint64_t ticket, PacketId id) {
    if (!admits(number)) return false;
    uint16_t offset = 0;
    if (id.value() != 0)
        offset = static_cast<uint16_t>((id.value() - 1U + 65535 - number % 65535) % 65535);
    while (first_ < next_ && (offset != offset_ || number - first_ >= span_max()))
        move_first_aside();
    if (first_ == next_) {  // the ring is empty, and begins here
        first_ = number;
        next_ = number;
        offset_ = offset;
    }
    grow(number - first_ + 1);
    while (next_ < number) {
        slots_[next_ & mask_] = Slot::Settled;
        ++next_;
    }
    next_ = number + 1;
    slots_[number & mask_] = slot;
    if (ticket != 0 && !tickets_) tickets_ = std::make_unique<uint64_t[]>(mask_ + 1U);
    if (tickets_) tickets_[number & mask_] = ticket;
    if (slot == Slot::Settled) {
        pop_settled();
    } else {
        ++in_flight_;
    }
    return true;
}

void OutgoingWindow::skip_used_ids() {
    while (true) {
        while (first_ < next_ && next_ - first_ >= span_max())
            move_first_aside();
        if (!side_ || !side_->by_id.contains(packet_id(next_))) return;
        take(next_, Slot::Settled, 0);
    }
}

void OutgoingWindow::move_first_aside() {
    if (!side_) side_ = std::make_unique<SideTable>();
    side_->by_number[first_] = {id_of(first_), slot(first_), ticket(first_)};
    side_->by_id[id_of(first_)] = first_;
    slots_[first_ & mask_] = Slot::Settled;
    pop_settled();
}

void OutgoingWindow::pop_settled() {
    while (first_ < next_ && slots_[first_ & mask_] == Slot::Settled)
        ++first_;
}

std::optional<uint64_t> OutgoingWindow::find(PacketId packet_id) const {
    if (packet_id.value() == 0 || in_flight_ == 0) return std::nullopt;
    const uint64_t wanted = packet_id.value() - 1U;
    const uint64_t number = first_ + (wanted + 65535 - (first_ + offset_) % 65535) % 65535;
    if (number < next_ && slots_[number & mask_] != Slot::Settled) return number;
    if (!side_) return std::nullopt;
    const auto found = side_->by_id.find(packet_id);
    return found == side_->by_id.end() ? std::nullopt : std::optional(found->second);
}

OutgoingWindow::Slot OutgoingWindow::side_slot(uint64_t number) const {
    if (!side_) return Slot::Settled;
    const auto found = side_->by_number.find(number);
    return found == side_->by_number.end() ? Slot::Settled : found->second.slot;
}

uint64_t OutgoingWindow::ticket(uint64_t number) const {
    if (number < first_) return side_->by_number.at(number).ticket;
    return tickets_ ? tickets_[number & mask_] : 0;
}

PacketId OutgoingWindow::id_of(uint64_t number) const {
    return number < first_ ? side_->by_number.at(number).id : packet_id(number + offset_);
}

void OutgoingWindow::advance(uint64_t number, Slot slot) {
    (number < first_ ? side_->by_number.at(number).slot : slots_[number & mask_]) = slot;
}

void OutgoingWindow::settle(uint64_t number) {
    --in_flight_;
    if (number >= first_) {
        slots_[number & mask_] = Slot::Settled;
        return pop_settled();
    }
    side_->by_id.erase(id_of(number));
    side_->by_number.erase(number);
    if (side_->by_number.empty()) side_.reset();
}

std::vector<uint64_t> OutgoingWindow::numbers_in_flight() const {
    std::vector<uint64_t> numbers;
    if (side_) {
        for (const auto& [number, entry] : side_->by_number)
            numbers.push_back(number);
    }
    for (uint64_t number = first_; number < next_; ++number) {
        if (slot(number) != Slot::Settled) numbers.push_back(number);
    }
    return numbers;
}

void OutgoingWindow::shrink() {
    if (in_flight_ != 0) return;
    slots_.reset();
    tickets_.reset();
    mask_ = 0;
}

std::size_t OutgoingWindow::heap_bytes() const {
    const std::size_t capacity = mask_ + std::size_t{1};
    constexpr std::size_t kSideEntryBytes = 112;  // a node of each map
    return (side_ ? side_->by_number.size() * kSideEntryBytes : 0) +
           (slots_ ? capacity * sizeof(Slot) : 0) + (tickets_ ? capacity * sizeof(uint64_t) : 0);
}

void OutgoingWindow::grow(uint64_t span) {
    if (slots_ && span <= mask_ + uint64_t{1}) return;
    uint32_t capacity = slots_ ? mask_ + 1U : kFirstCapacity;
    while (capacity < span) {
        capacity *= 2;
    }
    auto slots = std::make_unique<Slot[]>(capacity);
    std::unique_ptr<uint64_t[]> tickets;
    if (tickets_) tickets = std::make_unique<uint64_t[]>(capacity);
    for (uint64_t number = first_; number < next_; ++number) {
        slots[number & (capacity - 1)] = slots_[number & mask_];
        if (tickets) tickets[number & (capacity - 1)] = tickets_[number & mask_];
    }
    slots_ = std::move(slots);
    tickets_ = std::move(tickets);
    mask_ = static_cast<uint16_t>(capacity - 1);
}

uint32_t AnswerQueue::next_ticket() const {
    return (first_ticket_ + size_) & kTicketMask;
}

uint32_t AnswerQueue::push(PacketId packet_id, bool repeat, uint16_t payload_kib) {
    if (size_ == capacity_) grow();
    const uint32_t ticket = next_ticket();
    Answer& answer = at(size_);
    answer = Answer{
        .packet_id = packet_id, .ready = false, .repeat = repeat, .payload_kib = payload_kib};
    ++size_;
    return ticket;
}

bool AnswerQueue::answer(uint32_t ticket, mqtt::ReasonCode reason, bool held) {
    const uint32_t offset = (ticket - first_ticket_) & kTicketMask;
    if (offset >= size_ || at(offset).ready) return false;
    at(offset).reason = reason;
    at(offset).ready = true;
    at(offset).held = held;
    return true;
}

void AnswerQueue::release(uint32_t ticket) {
    const uint32_t offset = (ticket - first_ticket_) & kTicketMask;
    if (offset < size_) at(offset).held = false;
}

void AnswerQueue::release_all() {
    for (uint32_t i = 0; i < size_; ++i)
        at(i).held = false;
}

bool AnswerQueue::next_is_success() const {
    return size_ != 0 && ring_[head_].ready && !mqtt::is_failure(ring_[head_].reason);
}

std::optional<AnswerQueue::Answer> AnswerQueue::take_ready() {
    if (size_ == 0 || !at(0).ready || at(0).held) return std::nullopt;
    const Answer oldest = at(0);
    head_ = (head_ + 1) & (capacity_ - 1);
    first_ticket_ = (first_ticket_ + 1) & kTicketMask;
    --size_;
    return oldest;
}

void AnswerQueue::refuse_repeats(PacketId packet_id, mqtt::ReasonCode reason) {
    for (uint32_t i = 0; i < size_; ++i) {
        Answer& answer = at(i);
        if (answer.repeat && answer.packet_id == packet_id) answer.reason = reason;
    }
}

void AnswerQueue::shrink() {
    if (size_ != 0) return;
    ring_.reset();
    capacity_ = 0;
    head_ = 0;
}

std::size_t AnswerQueue::heap_bytes() const {
    return capacity_ * sizeof(Answer);
}

void AnswerQueue::grow() {
    const uint32_t capacity = std::max(kFirstCapacity, capacity_ * 2);
    auto ring = std::make_unique<Answer[]>(capacity);
    for (uint32_t i = 0; i < size_; ++i) {
        ring[i] = at(i);
    }
    ring_ = std::move(ring);
    capacity_ = capacity;
    head_ = 0;
}

}  // namespace quorate::broker
