// The log of one history: it appends messages, and deletes them by segments, oldest first.
//
//     deleted │ hidden by a purge │ visible                             │
//             [ segment            ][ segment ] ... [ the open segment ]
//                                 ▲ first                               ▲ next
//
// Only the head and the segments' records are in memory. This class writes messages and their index
// but never reads them, so applying a command reads no disk.
//
// Pure. Thread: the shard's worker. Owner: Histories. Errors: none. Bounded: the age limit causes
// about 32 segments, and each 16 MiB or 65,536 messages cause one more. Spec: G13, R-16.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>

#include "cluster/history/history_query.h"
#include "cluster/history/history_records.h"

namespace quorate::storage {
class StateBatch;
}

namespace quorate::cluster {

class HistoryLog {
  public:
    // These three are part of the stored format. A segment closes at 1/kParts of either limit.
    static constexpr uint64_t kParts = 32;
    static constexpr uint64_t kSegmentBytesMax = uint64_t{16} << 20U;
    // A message counts as its encoded size, plus its topic again for the index, plus this overhead.
    static constexpr uint64_t kOverheadBytes = 64;

    HistoryLog(SessionId session, const HistoryHead& head) : session_(session), head_(head) {}

    // Deletes at once what the new limits exclude.
    void set_limits(const HistoryLimits& limits, ClusterTime now, storage::StateBatch& batch);
    // Appends a message and enforces the size limit. The newest message stays, however large it is.
    void append(std::string_view topic, const HistoryRecord& record, storage::StateBatch& batch);
    void expire(ClusterTime now, storage::StateBatch& batch);
    // Hides the messages below `before`, and returns how many were visible.
    uint64_t purge(uint64_t before, storage::StateBatch& batch);
    // Works like purge(), but for a disk budget, and never touches the open segment.
    uint64_t trim(uint64_t before, storage::StateBatch& batch);
    // Removes all records of this log from the store.
    void erase(storage::StateBatch& batch);
    void end_entry(storage::StateBatch& batch);

    [[nodiscard]] SessionId session() const { return session_; }
    [[nodiscard]] const HistoryHead& head() const { return head_; }
    [[nodiscard]] const std::deque<HistorySegment>& segments() const { return segments_; }
    [[nodiscard]] uint64_t next() const {
        return segments_.empty() ? head_.first : segments_.back().end();
    }
    [[nodiscard]] uint64_t bytes() const { return bytes_; }
    // Returns the bytes that a budget can free, which are those of all but the open segment.
    [[nodiscard]] uint64_t spare_bytes() const {
        return segments_.empty() ? 0 : bytes_ - segments_.back().bytes;
    }
    // Returns the bytes deleted since this log was created or loaded.
    [[nodiscard]] uint64_t deleted_bytes() const { return deleted_bytes_; }
    [[nodiscard]] std::optional<ClusterTime> next_expiry() const;
    // Returns the first number of the oldest segment that has not wholly aged out, or next().
    [[nodiscard]] uint64_t age_point(const HistoryLimits& limits, ClusterTime now) const;
    // Returns the `before` with which trim() leaves at most `spare_bytes_max` spare bytes.
    [[nodiscard]] uint64_t trim_point(uint64_t spare_bytes_max) const;
    // Returns how many visible messages these limits would delete.
    [[nodiscard]] uint64_t excess(const HistoryLimits& limits, ClusterTime now) const;
    // A segment that has only partly aged out is counted in full.
    [[nodiscard]] HistoryStatus status(ClusterTime now) const;

    // Adds a loaded segment, oldest first. Returns false if it does not continue the log.
    [[nodiscard]] bool restore(const HistorySegment& segment);

  private:
    [[nodiscard]] bool closes_before(uint64_t bytes, ClusterTime now) const;
    [[nodiscard]] uint64_t size_point(uint64_t bytes_max) const;
    // Hides the messages below `before`. Adds how many were visible to `dropped`, and returns that.
    uint64_t cut(uint64_t before, uint64_t& dropped, storage::StateBatch& batch);
    void write_open_segment(storage::StateBatch& batch);

    SessionId session_;
    HistoryHead head_;
    std::deque<HistorySegment> segments_;
    uint64_t bytes_ = 0;
    uint64_t deleted_bytes_ = 0;
    bool head_changed_ = false;
    bool segment_changed_ = false;  // The open segment's record has yet to be written.
};

}  // namespace quorate::cluster
