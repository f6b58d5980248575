#include "cluster/history/history_log.h"

#include <algorithm>
#include <utility>

#include "cluster/mutants.h"
#include "storage/state_store.h"

namespace quorate::cluster {

void HistoryLog::set_limits(const HistoryLimits& limits, ClusterTime now,
                            storage::StateBatch& batch) {
    head_.limits = limits;
    head_changed_ = true;
    expire(now, batch);
    cut(size_point(limits.bytes_max), head_.dropped_bytes, batch);
}

bool HistoryLog::closes_before(uint64_t bytes, ClusterTime now) const {
    const HistorySegment& open = segments_.back();
    return open.count == HistorySegment::kMessagesMax ||
           open.bytes + bytes > std::min(head_.limits.bytes_max / kParts, kSegmentBytesMax) ||
           now.value() >= open.first_at.value() + head_.limits.age_ms() / kParts;
}

void HistoryLog::append(std::string_view topic, const HistoryRecord& record,
                        storage::StateBatch& batch) {
    const uint64_t number = next();
    const uint64_t bytes = record.flat.size() + topic.size() + kOverheadBytes;
    if (segments_.empty() || closes_before(bytes, record.at)) {
        write_open_segment(batch);
        segments_.push_back({number, 0, 0, record.wall_ms, record.wall_ms, record.at, record.at});
    }
    HistorySegment& open = segments_.back();
    ++open.count;
    open.bytes += bytes;
    open.lowest_ms = std::min(open.lowest_ms, record.wall_ms);
    open.highest_ms = std::max(open.highest_ms, record.wall_ms);
    open.last_at = record.at;
    segment_changed_ = true;
    bytes_ += bytes;
    batch.put_new_with(history_message_key(session_, number).view(),
                       [&record](RecordWriter& out) { record.write(out); });
    batch.put_new_with(
        history_index_prefix(session_, open.first).last_text(topic).u8(0).u64(number).view(),
        [&record](RecordWriter& out) { write_history_index(out, record.wall_ms); });
    if (bytes_ <= head_.limits.bytes_max) return;
    expire(record.at, batch);  // Expire first: old messages must not count as cut for size.
    cut(size_point(head_.limits.bytes_max), head_.dropped_bytes, batch);
}

void HistoryLog::expire(ClusterTime now, storage::StateBatch& batch) {
    cut(age_point(head_.limits, now), head_.dropped_age, batch);
}

uint64_t HistoryLog::purge(uint64_t before, storage::StateBatch& batch) {
    return cut(std::min(before, next()), head_.dropped_purged, batch);
}

uint64_t HistoryLog::trim(uint64_t before, storage::StateBatch& batch) {
    if (segments_.empty()) return 0;
    return cut(std::min(before, segments_.back().first), head_.dropped_budget, batch);
}

uint64_t HistoryLog::cut(uint64_t before, uint64_t& dropped, storage::StateBatch& batch) {
    if (before <= head_.first) return 0;
    const uint64_t messages = before - std::exchange(head_.first, before);
    dropped += messages;
    head_changed_ = true;
    const uint64_t from = segments_.front().first;
    uint64_t to = from;
    for (; !segments_.empty() && segments_.front().end() <= before; segments_.pop_front()) {
        const HistorySegment& gone = segments_.front();
        batch.remove(history_segment_key(session_, gone.first).view());
        bytes_ -= gone.bytes;
        deleted_bytes_ += gone.bytes;
        to = gone.end();
    }
    // A cut inside a segment only hides messages. They are deleted later, with their segment.
    if (to == from) return messages;
    batch.remove_range(history_message_key(session_, from).view(),
                       history_message_key(session_, to).view());
    batch.remove_range(history_index_prefix(session_, from).view(),
                       history_index_prefix(session_, to).view());
    return messages;
}

void HistoryLog::erase(storage::StateBatch& batch) {
    purge(next(), batch);
    batch.remove(history_segment_key(session_, 0).view());
    head_changed_ = false;
}

void HistoryLog::write_open_segment(storage::StateBatch& batch) {
    if (!std::exchange(segment_changed_, false) || segments_.empty()) return;
    batch.put_with(history_segment_key(session_, segments_.back().first).view(),
                   [this](RecordWriter& out) { segments_.back().write(out); });
}

void HistoryLog::end_entry(storage::StateBatch& batch) {
    write_open_segment(batch);
    if (!std::exchange(head_changed_, false)) return;
    batch.put_with(history_segment_key(session_, 0).view(),
                   [this](RecordWriter& out) { head_.write(out); });
}

std::optional<ClusterTime> HistoryLog::next_expiry() const {
    if (segments_.empty()) return std::nullopt;
    return ClusterTime(segments_.front().last_at.value() + head_.limits.age_ms());
}

uint64_t HistoryLog::age_point(const HistoryLimits& limits, ClusterTime now) const {
    const auto kept = std::ranges::find_if(segments_, [&](const HistorySegment& segment) {
        if (mutated(RuleMutant::HistoryAgeByWallTime) &&
            segment.highest_ms + limits.age_ms() <= segments_.back().highest_ms)
            return false;
        return !limits.too_old(segment.last_at, now);
    });
    return kept == segments_.end() ? next() : kept->first;
}

uint64_t HistoryLog::trim_point(uint64_t spare_bytes_max) const {
    uint64_t spare = spare_bytes();
    for (const HistorySegment& segment : segments_) {
        if (spare <= spare_bytes_max) return segment.first;
        spare -= segment.bytes;
    }
    return next();
}

uint64_t HistoryLog::size_point(uint64_t bytes_max) const {
    const uint64_t open_bytes = bytes_ - spare_bytes();
    return trim_point(bytes_max - std::min(bytes_max, open_bytes));
}

uint64_t HistoryLog::excess(const HistoryLimits& limits, ClusterTime now) const {
    const uint64_t first = std::max(head_.first, age_point(head_.limits, now));
    // An open segment above the new limit goes too: the next message closes it and deletes it.
    if (bytes_ - spare_bytes() > limits.bytes_max) return next() - first;
    return std::max({first, age_point(limits, now), size_point(limits.bytes_max)}) - first;
}

HistoryStatus HistoryLog::status(ClusterTime now) const {
    HistoryStatus status;
    status.session = session_;
    status.first = std::max(head_.first, age_point(head_.limits, now));
    status.next = next();
    status.messages = status.next - status.first;
    status.bytes = bytes_;
    status.dropped_age = head_.dropped_age + (status.first - head_.first);
    status.dropped_bytes = head_.dropped_bytes;
    status.dropped_budget = head_.dropped_budget;
    status.dropped_purged = head_.dropped_purged;
    for (const HistorySegment& segment : segments_) {
        if (segment.end() > status.first) {
            status.oldest_ms = segment.lowest_ms;
            status.newest_ms = segments_.back().highest_ms;
            break;
        }
        status.bytes -= segment.bytes;
    }
    return status;
}

bool HistoryLog::restore(const HistorySegment& segment) {
    const bool follows = segments_.empty()
                             ? segment.first <= head_.first && head_.first < segment.end()
                             : segment.first == next();
    if (!follows) return false;
    if (segments_.empty() && mutated(RuleMutant::HistoryCutNotLoaded)) head_.first = segment.first;
    segments_.push_back(segment);
    bytes_ += segment.bytes;
    return true;
}

}  // namespace quorate::cluster
