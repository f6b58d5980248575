#include "cluster/sessions/queue.h"

#include <algorithm>

#include "cluster/mutants.h"
#include "proto/base/assert.h"

namespace quorate::cluster {

MessageNumber SessionQueue::sent_mark() const {
    return attached() ? std::max(mark_, window_end()) : mark_;
}

MessageNumber SessionQueue::window_end() const {
    return counts_messages_ ? window_end_ : MessageNumber(first_.value() + receive_maximum_ - 1);
}

void SessionQueue::count_messages() {
    if (std::exchange(counts_messages_, true)) return;
    identified_ = mark_;
}

void SessionQueue::attach(uint16_t receive_maximum) {
    ASSERT(receive_maximum > 0, "a Receive Maximum of 0");
    receive_maximum_ = receive_maximum;
    drop_hint_ = first_unacked();
    if (!counts_messages_) return;
    in_window_ = 0;
    window_end_ = MessageNumber();
    advance();
}

// Moves the window's end to the Receive Maximum-th open entry, or to the last entry.
void SessionQueue::extend_window() {
    if (side_) {
        auto at = side_->entries.upper_bound(window_end_);
        for (; at != side_->entries.end() && in_window_ < receive_maximum_; ++at) {
            window_end_ = at->first;
            ++in_window_;
        }
    }
    const MessageNumber end = next();
    while (in_window_ < receive_maximum_) {
        const MessageNumber number = std::max(window_end_.next(), first_);
        if (number >= end) {
            window_end_ = MessageNumber(end.value() - 1);
            return;
        }
        window_end_ = number;
        if (ring_[index_of(number)].state == QueuedState::Settled) continue;
        ++in_window_;
        if (number > identified_) give_packet_id(number);
    }
}

// Fewer than Receive Maximum open entries are older, so an identifier is free.
void SessionQueue::give_packet_id(MessageNumber number) {
    const auto position = [this](MessageNumber of) {
        return side_ ? side_->ids.position(of) : of.value();
    };
    while (true) {
        while (position(number) - position(first_) >= PacketIds::kCount)
            move_first_aside();
        if (!side_ || !side_->ids.collides(number) || mutated(RuleMutant::PacketIdReused)) break;
        side_->ids.skip(number);
    }
    identified_ = number;
}

void SessionQueue::move_first_aside() {
    if (!side_) side_ = std::make_unique<SideTable>();
    side_->ids.pin(first_);
    side_->entries.emplace(first_, std::exchange(ring_[0], {}));
    pop_settled();
}

void SessionQueue::pop_settled() {
    while (!ring_.empty() && ring_[0].state == QueuedState::Settled) {
        ring_.pop_front();
        ++first_;
    }
}

void SessionQueue::count(const QueuedMessage& message, bool enters) {
    const auto change = [enters](auto& counter, uint32_t by) {
        counter = enters ? counter + by : counter - by;
    };
    change(messages_, 1);
    change(bytes_, message.bytes);
    change(shared_, message.share != 0 ? 1 : 0);
    change(expiring_, message.expires_at.value() != 0 ? 1 : 0);
}

void SessionQueue::detach(MessageNumber highest_written) {
    // Numbers that do not exist yet cannot have been written.
    const MessageNumber last(next().value() - 1);
    mark_ = std::max(mark_, std::min(highest_written, last));
    if (counts_messages_) mark_ = std::min(mark_, identified_);
    receive_maximum_ = 0;
    drop_hint_ = first_unacked();
}

void SessionQueue::detach_unknown() {
    detach(sent_mark());
}

MessageNumber SessionQueue::push(QueuedMessage message) {
    const MessageNumber number = next();
    count(message, true);
    message.state = QueuedState::Open;
    ring_.push_back(std::move(message));
    if (counts_messages_ && in_window_ < receive_maximum_) advance();
    return number;
}

const QueuedMessage* SessionQueue::find(MessageNumber number) const {
    if (number < first_) {
        if (!side_) return nullptr;
        const auto found = side_->entries.find(number);
        return found == side_->entries.end() ? nullptr : &found->second;
    }
    if (number >= next()) return nullptr;
    const QueuedMessage& message = ring_[index_of(number)];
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
    ++pubrec_known_;
    last_pubrec_ = std::max(last_pubrec_, number);
    return true;
}

QueuedMessage SessionQueue::settle(MessageNumber number) {
    QueuedMessage* message = find(number);
    ASSERT(message != nullptr, "settling what is not open");
    QueuedMessage out = std::move(*message);
    *message = QueuedMessage{};
    count(out, false);
    if (counts_messages_ && attached() && number <= window_end_) --in_window_;
    if (out.state == QueuedState::PubrecKnown) --pubrec_known_;
    if (number < first_) {
        side_->entries.erase(number);
        side_->ids.unpin(number);
        side_->settled.push_back(number);
    } else if (number == first_) {
        freed_bytes_ += out.bytes;
    } else {
        holes_.emplace_back(number, out.bytes);
    }
    return out;
}

void SessionQueue::advance() {
    pop_settled();
    if (!counts_messages_) return;
    if (attached()) extend_window();
    while (span() - messages_ > kHolesMax && first_ <= identified_)
        move_first_aside();
    if (side_) side_->ids.forget_below(first_);
}

bool SessionQueue::droppable(MessageNumber number, const QueuedMessage& message) const {
    if (message.state != QueuedState::Open) return false;
    if (number > sent_mark() || mutated(RuleMutant::DropBelowMark)) return true;
    return message.qos != mqtt::QoS::ExactlyOnce && !attached();
}

std::optional<MessageNumber> SessionQueue::oldest_droppable() {
    std::optional<MessageNumber> found;
    const bool above = attached() && !mutated(RuleMutant::DropBelowMark);
    const MessageNumber from = above ? std::max(drop_hint_, sent_mark().next()) : drop_hint_;
    for_each(from, [&](MessageNumber number, const QueuedMessage& message) {
        if (!droppable(number, message)) return true;
        found = number;
        return false;
    });
    drop_hint_ = found.value_or(next());
    return found;
}

std::vector<MessageNumber> SessionQueue::expired(ClusterTime now, std::size_t max) const {
    std::vector<MessageNumber> out;
    if (expiring_ == 0) return out;
    for_each(MessageNumber(), [&](MessageNumber number, const QueuedMessage& message) {
        const bool due = message.expires_at.value() != 0 && message.expires_at <= now;
        if (due && droppable(number, message)) out.push_back(number);
        return out.size() < max;
    });
    return out;
}

ClusterTime SessionQueue::next_expiry() const {
    ClusterTime earliest;
    if (expiring_ == 0) return earliest;
    for_each(MessageNumber(), [&earliest](MessageNumber, const QueuedMessage& message) {
        const ClusterTime at = message.expires_at;
        if (at.value() != 0 && (earliest.value() == 0 || at < earliest)) earliest = at;
        return true;
    });
    return earliest;
}

std::vector<MessageNumber> SessionQueue::take_holes() {
    std::vector<MessageNumber> out;
    if (side_) out.swap(side_->settled);
    for (const auto& [number, bytes] : holes_) {
        if (number < first_) {
            freed_bytes_ += bytes;
        } else {
            out.push_back(number);
        }
    }
    holes_.clear();
    if (holes_.capacity() > kHolesMax) holes_.shrink_to_fit();
    return out;
}

std::optional<std::pair<MessageNumber, MessageNumber>> SessionQueue::take_freed(bool now) {
    if (freed_to_ == first_) return std::nullopt;
    const uint64_t count = first_.value() - freed_to_.value();
    if (!now && count < kFreeMessages && freed_bytes_ < kFreeBytes) return std::nullopt;
    const auto range = std::make_pair(freed_to_, first_);
    freed_to_ = first_;
    freed_bytes_ = 0;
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
        if (pubrec_known_ == 0 || number > last_pubrec_) return false;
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
        pubrec_runs_.emplace_back(number, length);
        const bool inside = number < next && length <= next.value() - number.value() &&
                            length > 0 && length <= PacketIds::kCount;
        if (!inside) return false;
    }
    const bool sane = !in.failed() && first_.value() > 0 && first_ <= next && mark_ < next &&
                      freed_to_.value() > 0 && freed_to_ <= first_ &&
                      next.value() - first_.value() <= kSpanMax;
    if (!sane) return false;
    drop_hint_ = first_;
    for (MessageNumber number = first_; number < next; ++number)
        ring_.push_back(QueuedMessage{});
    return true;
}

void SessionQueue::write_window(RecordWriter& out) const {
    out.id(identified_);
    if (side_) return side_->ids.write(out);
    PacketIds().write(out);
}

bool SessionQueue::read_window(RecordReader& in) {
    counts_messages_ = true;
    identified_ = in.id<MessageNumber>();
    PacketIds ids;
    if (!ids.read(in) || identified_ >= next() || mark_ > identified_) return false;
    if (ids.pinned().empty() && ids.position(next()) == next().value()) return true;
    side_ = std::make_unique<SideTable>();
    side_->ids = std::move(ids);
    for (const auto& [number, id] : side_->ids.pinned()) {
        if (number >= first_ || number > identified_) return false;
        side_->entries.emplace(number, QueuedMessage{});
    }
    drop_hint_ = first_unacked();
    return true;
}

bool SessionQueue::restore(MessageNumber number, QueuedMessage message) {
    if (number >= next()) return false;
    // Below first_unacked: settled, and its range is not yet removed.
    if (!expects(number)) {
        freed_bytes_ += message.bytes;
        return true;
    }
    QueuedMessage& slot = number < first_ ? side_->entries.at(number) : ring_[index_of(number)];
    if (slot.state != QueuedState::Settled) return false;
    count(message, true);
    message.state = QueuedState::Open;
    slot = std::move(message);
    return true;
}

bool SessionQueue::finish_restore() {
    const auto missing = [](const auto& entry) {
        return entry.second.state == QueuedState::Settled;
    };
    if (side_ && std::ranges::any_of(side_->entries, missing)) return false;
    if (mutated(RuleMutant::PubrecNotLoaded)) pubrec_runs_.clear();
    for (const auto& [number, length] : pubrec_runs_) {
        if (number < first_unacked()) return false;
        for (uint32_t i = 0; i < length; ++i)
            (void)pubrec(MessageNumber(number.value() + i));
    }
    pubrec_runs_.clear();
    advance();
    return true;
}

}  // namespace quorate::cluster
