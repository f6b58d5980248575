// The two ends of flow control (MQTT 5 §4.9): the window of what is out to the client, and the
// answers that are owed to the client in the order of its PUBLISH packets.
//
// *Thread*: the loop's. *Owner*: Channel. *Errors*: an acknowledgement that fits no number yields
// none. *Memory*: nothing on the heap until first used; shrink() gives it back when empty.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "proto/base/ids.h"
#include "proto/mqtt/types.h"

namespace quorate::broker {

// The messages that are unacknowledged, R-6. A number is in flight from take() to settle(), and at
// most `limit` are. Recent numbers lie in a ring, where Packet Identifier = 1 + ((number + offset)
// mod 65,535). One that falls far behind moves to a side table and keeps its identifier, so a
// message that is never acknowledged takes one slot.
class OutgoingWindow {
  public:
    enum class Slot : uint8_t {
        Settled,       // acknowledged, or never sent
        AwaitPuback,   // QoS 1 was sent
        AwaitPubrec,   // QoS 2 was sent
        AwaitCommit,   // PUBREC came and is being committed
        AwaitPubcomp,  // PUBREL was sent
        Parked,        // not sent yet; see ParkedMessages
    };

    OutgoingWindow() = default;

    // Begins at `first` with room for `limit` numbers. Requires: first > 0, limit > 0.
    void reset(uint64_t first, uint16_t limit);

    [[nodiscard]] uint64_t next() const { return next_; }
    [[nodiscard]] uint32_t credit() const { return open() ? uint32_t{limit_} - in_flight_ : 0; }
    [[nodiscard]] uint16_t limit() const { return limit_; }
    // What is in flight above a lower limit stays. Requires: limit > 0.
    void set_limit(uint16_t limit) { limit_ = limit; }
    [[nodiscard]] bool open() const { return in_flight_ < limit_; }
    [[nodiscard]] uint32_t in_flight() const { return in_flight_; }
    // Whether take() would succeed.
    [[nodiscard]] bool admits(uint64_t number) const { return number >= next_ && open(); }
    // For who numbers its own messages: the next number whose packet_id() is free. Requires:
    // open().
    [[nodiscard]] uint64_t next_free() {
        if (side_ || next_ - first_ >= span_max()) [[unlikely]]
            skip_used_ids();
        return next_;
    }

    // Takes `number` into the window; the numbers passed over count as settled, and so does this
    // one with Slot::Settled. `id` 0: packet_id(number). False, and nothing changed, when it is
    // below next() or the window is full.
    bool take(uint64_t number, Slot slot, uint64_t ticket, PacketId id = PacketId());
    // The number that `packet_id` stands for, if that is in flight.
    [[nodiscard]] std::optional<uint64_t> find(PacketId packet_id) const;
    // Settled for a number that is not in flight.
    [[nodiscard]] Slot slot(uint64_t number) const {
        return number >= first_ && number < next_ ? slots_[number & mask_] : side_slot(number);
    }
    // The next three require: in flight.
    [[nodiscard]] uint64_t ticket(uint64_t number) const;
    [[nodiscard]] PacketId id_of(uint64_t number) const;
    // `slot` is not Settled.
    void advance(uint64_t number, Slot slot);
    // Requires: in flight.
    void settle(uint64_t number);
    // Ascending.
    [[nodiscard]] std::vector<uint64_t> numbers_in_flight() const;

    [[nodiscard]] static PacketId packet_id(uint64_t number) {
        return PacketId(static_cast<uint16_t>(1 + number % 65535));
    }

    [[nodiscard]] static Slot slot_of(mqtt::QoS qos) {
        return qos == mqtt::QoS::AtLeastOnce ? Slot::AwaitPuback : Slot::AwaitPubrec;
    }

    void shrink();
    [[nodiscard]] std::size_t heap_bytes() const;

  private:
    struct SideTable {
        struct Entry {
            PacketId id;
            Slot slot = Slot::Settled;
            uint64_t ticket = 0;
        };
        std::map<uint64_t, Entry> by_number;  // all below first_; never empty
        std::map<PacketId, uint64_t> by_id;
    };

    [[nodiscard]] uint64_t span_max() const { return std::min(65535U, limit_ + 4096U); }
    [[nodiscard]] Slot side_slot(uint64_t number) const;
    void skip_used_ids();
    void move_first_aside();
    void pop_settled();
    void grow(uint64_t span);

    uint64_t first_ = 1;
    uint64_t next_ = 1;
    std::unique_ptr<Slot[]> slots_;        // ring of mask_ + 1, indexed by number
    std::unique_ptr<uint64_t[]> tickets_;  // the same, made with the first ticket
    std::unique_ptr<SideTable> side_;
    uint16_t mask_ = 0;
    uint16_t offset_ = 0;
    uint16_t limit_ = 1;
    uint16_t in_flight_ = 0;
};

// Answers owed for PUBLISH packets of one QoS, in the order these came. A ticket of 31 bits names
// an entry. Bounded by its user: by the Receive Maximum.
class AnswerQueue {
  public:
    struct Answer {
        PacketId packet_id;
        mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
        bool ready = false;
        bool repeat = false;  // QoS 2: the identifier was already taken; shares the first's fate
        bool held = false;    // ready, but kept back to pace the publisher (G11)
        uint16_t payload_kib = 0;
    };

    uint32_t push(PacketId packet_id, bool repeat, uint16_t payload_kib = 0);
    // The ticket that the next push() will give.
    [[nodiscard]] uint32_t next_ticket() const;
    // False when no such ticket is owed an answer.
    bool answer(uint32_t ticket, mqtt::ReasonCode reason, bool held = false);
    // Ends the hold of one answer, or of all.
    void release(uint32_t ticket);
    void release_all();
    [[nodiscard]] bool next_is_held() const { return size_ != 0 && ring_[head_].held; }
    [[nodiscard]] bool next_is_success() const;
    [[nodiscard]] bool next_is_failure() const {
        return size_ != 0 && ring_[head_].ready && !next_is_success();
    }
    // The oldest, when it is ready and not held.
    [[nodiscard]] std::optional<Answer> take_ready();
    // Repeats of `packet_id` that wait get the same refusal.
    void refuse_repeats(PacketId packet_id, mqtt::ReasonCode reason);

    [[nodiscard]] uint32_t size() const { return size_; }
    [[nodiscard]] bool empty() const { return size_ == 0; }
    void shrink();
    [[nodiscard]] std::size_t heap_bytes() const;

  private:
    [[nodiscard]] Answer& at(uint32_t i) { return ring_[(head_ + i) & (capacity_ - 1)]; }
    void grow();

    std::unique_ptr<Answer[]> ring_;
    uint32_t head_ = 0;
    uint32_t size_ = 0;
    uint32_t capacity_ = 0;  // a power of two
    uint32_t first_ticket_ = 0;
};

}  // namespace quorate::broker
