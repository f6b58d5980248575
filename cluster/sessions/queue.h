// The queue of one durable session: numbers, window, mark, acknowledgements, limits.
//
//   first_unacked                    mark()            next
//        │ settled entries inside: out  │                 │
//        ▼ of order, dropped, expired   ▼                 ▼
//   ─────[■ □ ■ ■ □ ■ ... may have been sent ...│ never sent ...]
//
// Numbers rise by one from 1 and are never reused. While a client is connected everything up to
// window_end() may have been sent; what an earlier connection may have received ends at `mark`.
//
// The window counts messages: it ends at the Receive Maximum-th open entry, which gets its packet
// id when the window reaches it (packet_ids.h). An open entry that falls far behind becomes a
// *straggler* in a side table, so that the ring advances. A connection that was attached below
// ShardRules::FlowControl has the window of numbers [first_unacked, first_unacked + Receive
// Maximum), and packet id = 1 + (number mod 65,535). Only memory: the holder writes entries and the
// cursor.
//
// Thread: the shard's worker. Owner: Session.
// Errors: none; what does not apply is answered false.
// Spec: rules R-6; MQTT 5 §2.2.1, §3.3.4, §4.3, §4.4, §4.9.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/sessions/message_store.h"
#include "cluster/sessions/packet_ids.h"
#include "cluster/sessions/ring.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/mqtt/types.h"

namespace quorate::cluster {

enum class QueuedState : uint8_t { Open, PubrecKnown, Settled };

struct QueuedMessage {
    BodyId body;                            // 0: the message stands in the record
    SharedBytes record;                     // as stored; empty when it left the tail cache
    ClusterTime expires_at;                 // 0: never
    uint32_t queued_at_s = 0;               // cluster time
    uint32_t bytes = 0;                     // mqtt::counted_size() of the message
    uint16_t share = 0;                     // which shared subscription it came by; 0: none
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;  // of the delivery
    QueuedState state = QueuedState::Settled;
    PrefixHash prefix = PrefixHash::Any;  // of a message in the record; a body has its own
};

[[nodiscard]] constexpr PacketId packet_id_of(MessageNumber number) {
    return PacketId(static_cast<uint16_t>(1 + number.value() % 65'535));
}

class SessionQueue {
  public:
    // The number of its first message.
    explicit SessionQueue(MessageNumber first = MessageNumber(1))
        : first_(first), freed_to_(first) {}

    [[nodiscard]] MessageNumber first_unacked() const {
        return has_stragglers() ? active().side->entries.begin()->first : first_;
    }
    [[nodiscard]] MessageNumber next() const {
        return MessageNumber(first_.value() + active().ring.size());
    }
    // Up to here an earlier connection may have received messages (DUP).
    [[nodiscard]] MessageNumber mark() const { return mark_; }
    // Up to here any connection may have.
    [[nodiscard]] MessageNumber sent_mark() const;
    // The last number that the present connection may be sent. Requires: attached().
    [[nodiscard]] MessageNumber window_end() const;
    // Requires: an open entry, at most sent_mark().
    [[nodiscard]] PacketId packet_id(MessageNumber number) const {
        return active().side ? active().side->ids.of(number) : packet_id_of(number);
    }
    [[nodiscard]] bool counts_messages() const { return counts_messages_; }
    // Numbers from first_unacked to next, settled ones included. It is what memory depends on, so
    // no more is pushed at kSpanMax: the holder drops the newest instead.
    [[nodiscard]] uint64_t span() const {
        return active().ring.size() + (active().side ? active().side->entries.size() : 0);
    }
    static constexpr uint64_t kSpanMax = 1ULL << 24U;
    [[nodiscard]] uint64_t messages() const { return active().messages; }
    [[nodiscard]] uint64_t bytes() const { return active().bytes; }
    // The part of bytes() that is in bodies, which other queues may share.
    [[nodiscard]] uint64_t body_bytes() const { return active().body_bytes; }
    // Open entries that came by shared subscriptions.
    [[nodiscard]] uint32_t shared() const { return active().shared; }
    [[nodiscard]] bool attached() const { return active().receive_maximum != 0; }

    // Attachment.
    // Requires: receive_maximum > 0.
    void attach(uint16_t receive_maximum);
    // The window counts messages from the next attach() on, for good. Requires: !attached().
    void count_messages();
    // The holder said how far it wrote: the mark is the higher of that and what it was before.
    void detach(MessageNumber highest_written);
    // Nobody said: all that may have been sent counts as sent.
    void detach_unknown();

    // Messages.
    MessageNumber push(QueuedMessage message);
    // An open entry; none below first_unacked, from next on, or when settled.
    [[nodiscard]] QueuedMessage* find(MessageNumber number);
    [[nodiscard]] const QueuedMessage* find(MessageNumber number) const;
    // PUBREC below 0x80 of a QoS 2 message. False: not such a message, or known already.
    bool pubrec(MessageNumber number);
    // Takes the entry out; the caller owns its body reference. Requires: find(number).
    QueuedMessage settle(MessageNumber number);
    // Moves first_unacked over what is settled. Call after settling, before writing.
    void advance();

    // Whether policy may drop the entry: never sent, or QoS 1 and nobody is connected.
    [[nodiscard]] bool droppable(MessageNumber number, const QueuedMessage& message) const;
    // The oldest droppable entry.
    [[nodiscard]] std::optional<MessageNumber> oldest_droppable();
    // Droppable entries that have expired, oldest first, at most `max`.
    [[nodiscard]] std::vector<MessageNumber> expired(ClusterTime now, std::size_t max) const;
    // The earliest expiry of an open entry, or 0.
    [[nodiscard]] ClusterTime next_expiry() const;

    // Calls visit(number, message) for open entries from `from` on, until it answers false.
    template <typename Visit>
    void for_each(MessageNumber from, Visit&& visit) const;
    // The same for those below `before`, newest first.
    template <typename Visit>
    void for_each_before(MessageNumber before, Visit&& visit) const;

    // Storage: what the holder must remove from the store.
    // The store has no entry below this number.
    [[nodiscard]] MessageNumber stored_from() const {
        return active().side ? MessageNumber(1) : freed_to_;
    }
    // Settled entries before first_unacked are removed by ranges, others one by one.
    [[nodiscard]] std::vector<MessageNumber> take_holes();
    // [from, to) once enough has gathered, or when `now` says so; nothing otherwise. The same for
    // every replica, whenever each was loaded. Call after take_holes(). Open entries inside are
    // stragglers, and stay.
    [[nodiscard]] std::optional<std::pair<MessageNumber, MessageNumber>> take_freed(bool now);

    // Record.
    void write(RecordWriter& out) const;
    [[nodiscard]] bool read(RecordReader& in);
    // The part of the record that a queue has once it counts messages.
    void write_window(RecordWriter& out) const;
    // Requires: read() has succeeded.
    [[nodiscard]] bool read_window(RecordReader& in);
    // During load: whether an entry that is found in the store under this number is open.
    [[nodiscard]] bool expects(MessageNumber number) const {
        return number >= first_ || (active().side && active().side->entries.contains(number));
    }
    // During load: puts back an entry found in the store. False: number out of place.
    [[nodiscard]] bool restore(MessageNumber number, QueuedMessage message);
    // False: the entry of a straggler is missing.
    bool finish_restore();

  private:
    friend class ShardInvariants;
    static constexpr uint64_t kFreeMessages = 256;
    static constexpr uint64_t kFreeBytes = 256U << 10U;

    // Settled entries that the ring may hold before its oldest open ones become stragglers. Part of
    // the stored format.
    static constexpr uint64_t kHolesMax = 4096;

    // What few queues need.
    struct SideTable {
        std::map<MessageNumber, QueuedMessage> entries;  // stragglers, all below first_
        PacketIds ids;
        std::vector<MessageNumber> settled;  // stragglers whose records are still to be removed
    };

    // What an idle queue does without: one that has no connection and nothing in the store.
    struct Active {
        uint64_t freed_bytes = 0;      // of keys that are there between freed_to_ and first_
        MessageNumber drop_hint;       // nothing droppable below, for the current attachment
        uint16_t receive_maximum = 0;  // 0: nobody is connected
        uint16_t in_window = 0;        // open entries up to window_end
        uint32_t shared = 0;
        uint32_t expiring = 0;     // open entries with an expiry
        MessageNumber window_end;  // while it counts messages and is attached
        std::unique_ptr<SideTable> side;
        uint64_t messages = 0;
        uint64_t bytes = 0;
        uint64_t body_bytes = 0;
        uint64_t pubrec_known = 0;
        MessageNumber last_pubrec;  // no entry above is in that state
        Ring<QueuedMessage> ring;   // from first_ on; settled entries in between are holes
        std::vector<std::pair<MessageNumber, uint32_t>> holes;        // and the bytes of each
        std::vector<std::pair<MessageNumber, uint32_t>> pubrec_runs;  // until finish_restore()
    };
    static const Active kIdle;

    [[nodiscard]] const Active& active() const { return active_ ? *active_ : kIdle; }
    Active& activate();
    void release_if_idle();

    [[nodiscard]] bool has_stragglers() const {
        return active().side && !active().side->entries.empty();
    }
    void count(const QueuedMessage& message, bool enters);
    void pop_settled();
    // Requires: the ring's first entry is open and has a packet id.
    void move_first_aside();
    void extend_window();
    void give_packet_id(MessageNumber number);

    [[nodiscard]] std::size_t index_of(MessageNumber number) const {
        return static_cast<std::size_t>(number.value() - first_.value());
    }

    MessageNumber first_;
    MessageNumber mark_;
    MessageNumber freed_to_;          // keys below are gone from the store
    MessageNumber identified_;        // open entries up to here have packet ids
    std::unique_ptr<Active> active_;  // null while the queue is idle
    bool counts_messages_ = false;
};

template <typename Visit>
void SessionQueue::for_each(MessageNumber from, Visit&& visit) const {
    if (active().side && from < first_) {
        for (auto at = active().side->entries.lower_bound(from); at != active().side->entries.end();
             ++at) {
            if (!visit(at->first, at->second)) return;
        }
    }
    const uint64_t begin = from > first_ ? from.value() - first_.value() : 0;
    for (uint64_t i = begin; i < active().ring.size(); ++i) {
        const QueuedMessage& message = active().ring[i];
        if (message.state == QueuedState::Settled) continue;
        if (!visit(MessageNumber(first_.value() + i), message)) return;
    }
}

template <typename Visit>
void SessionQueue::for_each_before(MessageNumber before, Visit&& visit) const {
    const uint64_t end = before > first_ ? before.value() - first_.value() : 0;
    for (uint64_t i = std::min<uint64_t>(end, active().ring.size()); i-- > 0;) {
        const QueuedMessage& message = active().ring[i];
        if (message.state == QueuedState::Settled) continue;
        if (!visit(MessageNumber(first_.value() + i), message)) return;
    }
    if (!active().side) return;
    const auto& stragglers = active().side->entries;
    for (auto at = stragglers.lower_bound(before); at != stragglers.begin();) {
        --at;
        if (!visit(at->first, at->second)) return;
    }
}

}  // namespace quorate::cluster
