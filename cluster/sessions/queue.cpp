#include "cluster/sessions/queue.h"

#include <algorithm>

#include "cluster/mutants.h"
#include "proto/base/assert.h"

namespace quorate::cluster {

const SessionQueue::Active SessionQueue::kIdle{};

SessionQueue::Active& SessionQueue::activate() {
    if (!active_) {
        active_ = std::make_unique<Active>();
        active_->drop_hint = first_;
    }
    return *active_;
}

void SessionQueue::release_if_idle() {
    if (!active_ || attached() || !active_->ring.empty() || active_->side) return;
    if (active_->holes.empty() && active_->freed_bytes == 0) active_.reset();
}

MessageNumber SessionQueue::sent_mark() const {
    return attached() ? std::max(mark_, window_end()) : mark_;
}

MessageNumber SessionQueue::window_end() const {
    return counts_messages_ ? active().window_end
                            : MessageNumber(first_.value() + active().receive_maximum - 1);
}

void SessionQueue::count_messages() {
    if (std::exchange(counts_messages_, true)) return;
    identified_ = mark_;
}

void SessionQueue::attach(uint16_t receive_maximum) {
    ASSERT(receive_maximum > 0, "a Receive Maximum of 0");
    activate().receive_maximum = receive_maximum;
    active_->drop_hint = first_unacked();
    if (!counts_messages_) return;
    active_->in_window = 0;
    active_->window_end = MessageNumber();
    advance();
}

// Moves the window's end to the Receive Maximum-th open entry, or to the last entry.
void SessionQueue::extend_window() {
    if (active_->side) {
        auto at = active_->side->entries.upper_bound(active_->window_end);
        for (; at != active_->side->entries.end() && active_->in_window < active_->receive_maximum;
             ++at) {
            active_->window_end = at->first;
            ++active_->in_window;
        }
    }
    const MessageNumber end = next();
    while (active_->in_window < active_->receive_maximum) {
        const MessageNumber number = std::max(active_->window_end.next(), first_);
        if (number >= end) {
            active_->window_end = MessageNumber(end.value() - 1);
            return;
        }
        active_->window_end = number;
        if (active_->ring[index_of(number)].state == QueuedState::Settled) continue;
        ++active_->in_window;
        if (number > identified_) give_packet_id(number);
    }
}

// Fewer than Receive Maximum open entries are older, so an identifier is free.
void SessionQueue::give_packet_id(MessageNumber number) {
    const auto position = [this](MessageNumber of) {
        return active_->side ? active_->side->ids.position(of) : of.value();
    };
    while (true) {
        while (position(number) - position(first_) >= PacketIds::kCount)
            move_first_aside();
        if (!active_->side || !active_->side->ids.collides(number) ||
            mutated(RuleMutant::PacketIdReused))
            break;
        active_->side->ids.skip(number);
    }
    identified_ = number;
}

void SessionQueue::move_first_aside() {
    if (!active_->side) active_->side = std::make_unique<SideTable>();
    active_->side->ids.pin(first_);
    active_->side->entries.emplace(first_, std::exchange(active_->ring[0], {}));
    pop_settled();
}

void SessionQueue::pop_settled() {
    while (!active_->ring.empty() && active_->ring[0].state == QueuedState::Settled) {
        active_->ring.pop_front();
        ++first_;
    }
}

void SessionQueue::count(const QueuedMessage& message, bool enters) {
    const auto change = [enters](auto& counter, uint32_t by) {
        counter = enters ? counter + by : counter - by;
    };
    change(active_->messages, 1);
    change(active_->bytes, message.bytes);
    change(active_->body_bytes, message.body.value() != 0 ? message.bytes : 0);
    change(active_->shared, message.share != 0 ? 1 : 0);
    change(active_->expiring, message.expires_at.value() != 0 ? 1 : 0);
}

void SessionQueue::detach(MessageNumber highest_written) {
    // Numbers that do not exist yet cannot have been written.
    const MessageNumber last(next().value() - 1);
    mark_ = std::max(mark_, std::min(highest_written, last));
    if (counts_messages_) mark_ = std::min(mark_, identified_);
    activate().receive_maximum = 0;
    active_->drop_hint = first_unacked();
    release_if_idle();
}

void SessionQueue::detach_unknown() {
    detach(sent_mark());
}

MessageNumber SessionQueue::push(QueuedMessage message) {
    const MessageNumber number = next();
    activate();
    count(message, true);
    message.state = QueuedState::Open;
    active_->ring.push_back(std::move(message));
    if (counts_messages_ && active_->in_window < active_->receive_maximum) advance();
    return number;
}

const QueuedMessage* SessionQueue::find(MessageNumber number) const {
    if (number < first_) {
        if (!active().side) return nullptr;
        const auto found = active().side->entries.find(number);
        return found == active().side->entries.end() ? nullptr : &found->second;
    }
    if (number >= next()) return nullptr;
    const QueuedMessage& message = active().ring[index_of(number)];
    return message.state == QueuedState::Settled ? nullptr : &message;
}

QueuedMessage* SessionQueue::find(MessageNumber number) {
    return const_cast<QueuedMessage*>(std::as_const(*this).find(number));
}

bool SessionQueue::pubrec(MessageNumber number) {
    QueuedMessage* message = find(number);
    if (message == nullptr || message->qos != mqtt::QoS::ExactlyOnce ||
        message->state != QueuedState::Open) {
        return false;
    }
    message->state = QueuedState::PubrecKnown;
    ++active_->pubrec_known;
    active_->last_pubrec = std::max(active_->last_pubrec, number);
    return true;
}

QueuedMessage SessionQueue::settle(MessageNumber number) {
    QueuedMessage* message = find(number);
    ASSERT(message != nullptr, "settling what is not open");
    QueuedMessage out = std::move(*message);
    *message = QueuedMessage{};
    count(out, false);
    if (counts_messages_ && attached() && number <= active_->window_end) --active_->in_window;
    if (out.state == QueuedState::PubrecKnown) --active_->pubrec_known;
    if (number < first_) {
        active_->side->entries.erase(number);
        active_->side->ids.unpin(number);
        active_->side->settled.push_back(number);
    } else if (number == first_) {
        active_->freed_bytes += out.bytes;
    } else {
        active_->holes.emplace_back(number, out.bytes);
    }
    return out;
}

void SessionQueue::advance() {
    if (!active_) return;
    pop_settled();
    if (!counts_messages_) return;
    if (attached()) extend_window();
    while (span() - active_->messages > kHolesMax && first_ <= identified_)
        move_first_aside();
    if (active_->side) active_->side->ids.forget_below(first_);
}

bool SessionQueue::droppable(MessageNumber number, const QueuedMessage& message) const {
    if (message.state != QueuedState::Open) return false;
    if (number > sent_mark() || mutated(RuleMutant::DropBelowMark)) return true;
    return message.qos != mqtt::QoS::ExactlyOnce && !attached();
}

std::optional<MessageNumber> SessionQueue::oldest_droppable() {
    std::optional<MessageNumber> found;
    if (!active_) return found;
    const bool above = attached() && !mutated(RuleMutant::DropBelowMark);
    const MessageNumber from =
        above ? std::max(active_->drop_hint, sent_mark().next()) : active_->drop_hint;
    for_each(from, [&](MessageNumber number, const QueuedMessage& message) {
        if (!droppable(number, message)) return true;
        found = number;
        return false;
    });
    active_->drop_hint = found.value_or(next());
    return found;
}

std::vector<MessageNumber> SessionQueue::expired(ClusterTime now, std::size_t max) const {
    std::vector<MessageNumber> out;
    if (active().expiring == 0) return out;
    for_each(MessageNumber(), [&](MessageNumber number, const QueuedMessage& message) {
        const bool due = message.expires_at.value() != 0 && message.expires_at <= now;
        if (due && droppable(number, message)) out.push_back(number);
        return out.size() < max;
    });
    return out;
}

ClusterTime SessionQueue::next_expiry() const {
    ClusterTime earliest;
    if (active().expiring == 0) return earliest;
    for_each(MessageNumber(), [&earliest](MessageNumber, const QueuedMessage& message) {
        const ClusterTime at = message.expires_at;
        if (at.value() != 0 && (earliest.value() == 0 || at < earliest)) earliest = at;
        return true;
    });
    return earliest;
}

std::vector<MessageNumber> SessionQueue::take_holes() {
    std::vector<MessageNumber> out;
    if (!active_) return out;
    if (active_->side) out.swap(active_->side->settled);
    for (const auto& [number, bytes] : active_->holes) {
        if (number < first_) {
            active_->freed_bytes += bytes;
        } else {
            out.push_back(number);
        }
    }
    active_->holes.clear();
    if (active_->holes.capacity() > kHolesMax) active_->holes.shrink_to_fit();
    release_if_idle();
    return out;
}

std::optional<std::pair<MessageNumber, MessageNumber>> SessionQueue::take_freed(bool now) {
    if (freed_to_ == first_) return std::nullopt;
    const uint64_t count = first_.value() - freed_to_.value();
    if (!now && count < kFreeMessages && active().freed_bytes < kFreeBytes) return std::nullopt;
    const auto range = std::make_pair(freed_to_, first_);
    freed_to_ = first_;
    if (active_) active_->freed_bytes = 0;
    release_if_idle();
    return range;
}

void SessionQueue::write(RecordWriter& out) const {
    out.id(first_);
    out.id(next());
    out.id(mark_);
    out.id(freed_to_);
    std::vector<std::pair<MessageNumber, uint32_t>> runs;
    // They stand inside the window, so this is not a walk through the queue.
    for_each(MessageNumber(), [&](MessageNumber number, const QueuedMessage& message) {
        if (active().pubrec_known == 0 || number > active().last_pubrec) return false;
        if (message.state != QueuedState::PubrecKnown) return true;
        const bool follows =
            !runs.empty() && runs.back().first.value() + runs.back().second == number.value();
        if (follows) ++runs.back().second;
        if (!follows) runs.emplace_back(number, 1U);
        return true;
    });
    out.u32(static_cast<uint32_t>(runs.size()));
    for (const auto& [number, length] : runs) {
        out.id(number);
        out.u32(length);
    }
}

bool SessionQueue::read(RecordReader& in) {
    first_ = in.id<MessageNumber>();
    const auto next = in.id<MessageNumber>();
    mark_ = in.id<MessageNumber>();
    if (mutated(RuleMutant::MarkNotLoaded)) mark_ = MessageNumber();
    freed_to_ = in.id<MessageNumber>();
    const uint32_t runs = in.u32();
    for (uint32_t i = 0; i < runs && !in.failed(); ++i) {
        const auto number = in.id<MessageNumber>();
        const uint32_t length = in.u32();
        activate().pubrec_runs.emplace_back(number, length);
        const bool inside = number < next && length <= next.value() - number.value() &&
                            length > 0 && length <= PacketIds::kCount;
        if (!inside) return false;
    }
    const bool sane = !in.failed() && first_.value() > 0 && first_ <= next && mark_ < next &&
                      freed_to_.value() > 0 && freed_to_ <= first_ &&
                      next.value() - first_.value() <= kSpanMax;
    if (!sane) return false;
    for (MessageNumber number = first_; number < next; ++number)
        activate().ring.push_back(QueuedMessage{});
    return true;
}

void SessionQueue::write_window(RecordWriter& out) const {
    out.id(identified_);
    if (active().side) return active().side->ids.write(out);
    PacketIds().write(out);
}

bool SessionQueue::read_window(RecordReader& in) {
    counts_messages_ = true;
    identified_ = in.id<MessageNumber>();
    PacketIds ids;
    if (!ids.read(in) || identified_ >= next() || mark_ > identified_) return false;
    if (ids.pinned().empty() && ids.position(next()) == next().value()) return true;
    activate().side = std::make_unique<SideTable>();
    active_->side->ids = std::move(ids);
    for (const auto& [number, id] : active_->side->ids.pinned()) {
        if (number >= first_ || number > identified_) return false;
        active_->side->entries.emplace(number, QueuedMessage{});
    }
    active_->drop_hint = first_unacked();
    return true;
}

bool SessionQueue::restore(MessageNumber number, QueuedMessage message) {
    if (number >= next()) return false;
    // Below first_unacked: settled, and its range is not yet removed.
    if (!expects(number)) {
        activate().freed_bytes += message.bytes;
        return true;
    }
    QueuedMessage& slot =
        number < first_ ? active_->side->entries.at(number) : active_->ring[index_of(number)];
    if (slot.state != QueuedState::Settled) return false;
    count(message, true);
    message.state = QueuedState::Open;
    slot = std::move(message);
    return true;
}

bool SessionQueue::finish_restore() {
    if (!active_) return true;
    const auto missing = [](const auto& entry) {
        return entry.second.state == QueuedState::Settled;
    };
    if (active_->side && std::ranges::any_of(active_->side->entries, missing)) return false;
    if (mutated(RuleMutant::PubrecNotLoaded)) active_->pubrec_runs.clear();
    for (const auto& [number, length] : active_->pubrec_runs) {
        if (number < first_unacked()) return false;
        for (uint32_t i = 0; i < length; ++i)
            (void)pubrec(MessageNumber(number.value() + i));
    }
    active_->pubrec_runs.clear();
    advance();
    return true;
}

}  // namespace quorate::cluster
