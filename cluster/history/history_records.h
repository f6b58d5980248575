// Defines the keys and records of a history in its shard's store. See docs/formats.md.
//
// Pure. Thread: any; values. Errors: the read functions return nullopt for a malformed record.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "cluster/topics/state_key.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

struct HistoryLimits {
    uint32_t age_s = 0;
    uint64_t bytes_max = 0;

    [[nodiscard]] uint64_t age_ms() const { return uint64_t{age_s} * 1000; }
    [[nodiscard]] bool too_old(ClusterTime recorded_at, ClusterTime now) const {
        return recorded_at.value() + age_ms() <= now.value();
    }
};

// Holds the state of a history apart from its segments.
struct HistoryHead {
    HistoryLimits limits;
    uint64_t first = 1;  // lower numbers are deleted, or hidden by a purge
    // These count dropped messages by cause. Their sum is `first` - 1.
    uint64_t dropped_age = 0;
    uint64_t dropped_bytes = 0;
    uint64_t dropped_budget = 0;
    uint64_t dropped_purged = 0;

    void write(RecordWriter& out) const;
    [[nodiscard]] static std::optional<HistoryHead> read(std::string_view value);
};

// A segment is a run of one or more consecutive messages that are deleted together.
struct HistorySegment {
    static constexpr uint32_t kMessagesMax = 65'536;  // part of the stored format

    uint64_t first = 0;  // the first message's number, which is stored in the key
    uint32_t count = 0;
    uint64_t bytes = 0;
    // A wall clock can step back, so these need not be the times of the first and last message.
    uint64_t lowest_ms = 0;
    uint64_t highest_ms = 0;
    ClusterTime first_at;
    ClusterTime last_at;

    [[nodiscard]] uint64_t end() const { return first + count; }

    void write(RecordWriter& out) const;
    [[nodiscard]] static std::optional<HistorySegment> read(uint64_t first, std::string_view value);
};

struct HistoryRecord {
    uint64_t wall_ms = 0;
    ClusterTime at;
    ClusterTime expires_at;  // measured by the MessageClock; 0 means never
    std::string_view flat;

    void write(RecordWriter& out) const;
    // `flat` points into `value`.
    [[nodiscard]] static std::optional<HistoryRecord> read(std::string_view value);
};

// The value of an index key is the wall time of its message.
void write_history_index(RecordWriter& out, uint64_t wall_ms);
[[nodiscard]] std::optional<uint64_t> read_history_index(std::string_view value);

// With `first` 0, this returns the key of the HistoryHead.
[[nodiscard]] inline StateKey history_segment_key(SessionId session, uint64_t first) {
    return StateKey(Family::HistorySegment).u64(session.value()).u64(first);
}
[[nodiscard]] inline StateKey history_message_key(SessionId session, uint64_t number) {
    return StateKey(Family::HistoryMessage).u64(session.value()).u64(number);
}
// A full index key continues with the topic, a zero byte and the message's number.
[[nodiscard]] inline StateKey history_index_prefix(SessionId session, uint64_t segment) {
    return StateKey(Family::HistoryIndex).u64(session.value()).u64(segment);
}

}  // namespace quorate::cluster
