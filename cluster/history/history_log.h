// The log of one history: it appends messages, and deletes them by segments, oldest first.
//
//     deleted │ hidden by a purge │ visible                             │
//             [ segment            ][ segment ] ... [ the open segment ]
//                                 ▲ first                               ▲ next
//
// Only the head and the segments' records are in memory. Messages and their index are written, and
// never read here, so applying a command reads no disk.
//
// Pure. Thread: the shard's worker. Owner: Histories. Errors: none. Bounded: about 32 segments for
// its age, and one for each 16 MiB or 65,536 messages. Spec: G13, R-16.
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
    // These three are part of the stored format. A segment closes at one part of either limit.
    static constexpr uint64_t kParts = 32;
    static constexpr uint64_t kSegmentBytesMax = uint64_t{16} << 20U;
    // A message counts with its flat bytes, its topic once more for the index, and this.
    static constexpr uint64_t kOverheadBytes = 64;

    HistoryLog(SessionId session, const HistoryHead& head) : session_(session), head_(head) {}

    // Deletes at once what the new limits exclude.
    void set_limits(const HistoryLimits& limits, ClusterTime now, storage::StateBatch& batch);
    // The newest message always stays, also if it alone exceeds the limit.
    void append(std::string_view topic, const HistoryRecord& record, storage::StateBatch& batch);
    void expire(ClusterTime now, storage::StateBatch& batch);
    // Hides the messages below `before`, and returns how many were visible.
    uint64_t purge(uint64_t before, storage::StateBatch& batch);
    // The same for a disk budget, which leaves the open segment.
    uint64_t trim(uint64_t before, storage::StateBatch& batch);
    // Removes all of its records.
    void erase(storage::StateBatch& batch);
    void end_entry(storage::StateBatch& batch);

    [[nodiscard]] SessionId session() const { return session_; }
    [[nodiscard]] const HistoryHead& head() const { return head_; }
    [[nodiscard]] const std::deque<HistorySegment>& segments() const { return segments_; }
    [[nodiscard]] uint64_t next() const {
        return segments_.empty() ? head_.first : segments_.back().end();
    }
    [[nodiscard]] uint64_t bytes() const { return bytes_; }
    // What a budget can take: all but the open segment.
    [[nodiscard]] uint64_t spare_bytes() const {
        return segments_.empty() ? 0 : bytes_ - segments_.back().bytes;
    }
    // Since it was made or loaded.
    [[nodiscard]] uint64_t deleted_bytes() const { return deleted_bytes_; }
    [[nodiscard]] std::optional<ClusterTime> next_expiry() const;
    // The first number of a segment that is not wholly too old, or next().
    [[nodiscard]] uint64_t age_point(const HistoryLimits& limits, ClusterTime now) const;
    // The number below which it has to be trimmed to have at most so many spare bytes.
    [[nodiscard]] uint64_t trim_point(uint64_t spare_bytes_max) const;
    // The visible messages that these limits would delete.
    [[nodiscard]] uint64_t excess(const HistoryLimits& limits, ClusterTime now) const;
    // A segment that is partly too old counts whole.
    [[nodiscard]] HistoryStatus status(ClusterTime now) const;

    // During a load, in order. False: it does not follow what is there.
    [[nodiscard]] bool restore(const HistorySegment& segment);

  private:
    [[nodiscard]] bool closes_before(uint64_t bytes, ClusterTime now) const;
    [[nodiscard]] uint64_t size_point(uint64_t bytes_max) const;
    // Adds the messages that were visible to `dropped`, and returns their number.
    uint64_t cut(uint64_t before, uint64_t& dropped, storage::StateBatch& batch);
    void write_open_segment(storage::StateBatch& batch);

    SessionId session_;
    HistoryHead head_;
    std::deque<HistorySegment> segments_;
    uint64_t bytes_ = 0;
    uint64_t deleted_bytes_ = 0;
    bool head_changed_ = false;
    bool segment_changed_ = false;  // the open one
};

}  // namespace quorate::cluster
