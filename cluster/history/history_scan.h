// One read of a history: planned on the shard's worker from what is in memory, and carried out on
// any thread from the store.
//
// The worker goes on deleting meanwhile. So a read opens its cursors, which are snapshots, and then
// reads where the history begins: they have everything from there on. It never returns a page with
// a hole.
//
// Pure. Thread: one at a time. Errors: as HistoryPage::code. Spec: G13, R-16.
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

// ShardState::plan_history_read() makes one. It refers to nothing in the shard's memory.
class HistoryScan {
  public:
    // Answers NotFound.
    HistoryScan() = default;
    // `now` decides what is too old, and `message_now` what has expired.
    HistoryScan(const HistoryLog& log, HistoryQuery query, ClusterTime now, ClusterTime message_now,
                Timelines timelines = {});

    // Requires: `store` is the shard's view, has every entry that was applied before the plan, and
    // is not dropped during the call. `out_of_time` ends the page early, after some progress.
    [[nodiscard]] HistoryPage read(const storage::StateStore& store,
                                   const std::function<bool()>& out_of_time) const;
    // A read that fails and may pass makes the page Unavailable. `report` is told the cause, on the
    // thread of read().
    void on_failed_read(std::function<void(const Error&)> report) { report_ = std::move(report); }
    // Whether read() would use the store. If not, the worker may call it itself.
    [[nodiscard]] bool reads_store() const { return aging_end_ != 0 || !spans_.empty(); }

  private:
    class Reader;
    static constexpr std::size_t kSpansMax = 256;

    // The numbers [from, to) of the segment that begins at `segment`.
    struct Span {
        uint64_t segment = 0;
        uint64_t from = 0;
        uint64_t to = 0;
    };

    void choose_spans(const HistoryLog& log);
    // The page of a read that has found nothing in its spans, with the range beginning at `from`.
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
    uint64_t aging_end_ = 0;   // messages from `from_` up to here may be too old; 0: none is
    std::vector<Span> spans_;  // in the order of reading; the times of other segments do not match
    bool more_spans_ = false;  // than kSpansMax
    std::function<void(const Error&)> report_;
};

}  // namespace quorate::cluster
