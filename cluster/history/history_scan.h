// Performs one read of a history. The shard's worker plans it from what is in memory, and any
// thread then carries it out on the store.
//
// The worker goes on deleting meanwhile. So a read first opens its cursors, which are snapshots,
// and then reads the history's first number. The cursors hold everything from that number on, so a
// page never has a hole.
//
// Pure. Thread: any, one at a time. Errors: reported in HistoryPage::code. Spec: G13, R-16.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "cluster/history/history_query.h"
#include "cluster/history/history_records.h"
#include "proto/base/result.h"

namespace quorate::storage {
class StateStore;
}

namespace quorate::cluster {

class HistoryLog;

// ShardState::plan_history_read() creates the scan. It refers to nothing in the shard's memory.
class HistoryScan {
  public:
    // Creates a scan whose read() returns NotFound.
    HistoryScan() = default;
    // `now` decides what is too old, and `message_now` what has expired.
    HistoryScan(const HistoryLog& log, HistoryQuery query, ClusterTime now, ClusterTime message_now,
                Timelines timelines = {});

    // Requires: `store` is the shard's view, has every entry that was applied before the plan, and
    // is not dropped during the call. `out_of_time` ends the page early, after some progress.
    [[nodiscard]] HistoryPage read(const storage::StateStore& store,
                                   const std::function<bool()>& out_of_time) const;
    // A store error that may be transient makes the page Unavailable. `report` is then called with
    // the error, on the thread of read().
    void on_failed_read(std::function<void(const Error&)> report) { report_ = std::move(report); }
    // Returns whether read() would use the store. If not, the worker may call read() itself.
    [[nodiscard]] bool reads_store() const { return aging_end_ != 0 || !spans_.empty(); }

  private:
    class Reader;
    static constexpr std::size_t kSpansMax = 256;

    // A span covers the numbers [from, to) of the segment whose first number is `segment`.
    struct Span {
        uint64_t segment = 0;
        uint64_t from = 0;
        uint64_t to = 0;
    };

    void choose_spans(const HistoryLog& log);
    // Returns the page, without messages, of a read that began at `from` and finished all spans.
    [[nodiscard]] HistoryPage last_page(uint64_t from) const;

    HistoryCode code_ = HistoryCode::NotFound;
    HistoryQuery query_;
    Timelines timelines_;
    SessionId session_;
    HistoryLimits limits_;
    ClusterTime now_;
    ClusterTime message_now_;
    uint64_t newest_ = 0;
    uint64_t from_ = 1;  // the range is [from_, to_), and may be empty
    uint64_t to_ = 1;
    uint64_t aging_end_ = 0;   // Messages in [from_, aging_end_) may be too old; 0 if none can be.
    std::vector<Span> spans_;  // Kept in reading order; omits segments outside the time range.
    bool more_spans_ = false;  // The range needs more than kSpansMax spans.
    std::function<void(const Error&)> report_;
};

}  // namespace quorate::cluster
