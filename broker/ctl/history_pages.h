// Reads a range of a history page by page, oldest first.
//
// Thread: main. Bounded: one page. Errors: those of `fetch`. A failed call changes nothing, so
// repeating it neither skips nor repeats a message. Spec: G13.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "broker/ctl/request.h"

namespace quorate::v1 {
class HistoryRange;
class HistoryReadReply;
class HistoryReadRequest;
}  // namespace quorate::v1

namespace quorate::ctl {

using FetchPage =
    std::function<std::optional<Refusal>(const v1::HistoryReadRequest&, v1::HistoryReadReply&)>;

void copy_range(const HistorySelection& from, v1::HistoryRange& to);

// Makes the times absolute and sets `through`, so that the selection means the same messages later.
// With `last`, `after` becomes the position before that many messages.
[[nodiscard]] std::optional<Refusal> pin_selection(const FetchPage& fetch,
                                                   HistorySelection& selection);

class HistoryPages {
  public:
    struct Options {
        uint64_t limit = 0;  // messages; 0: all
        bool payloads = true;
        bool follow = false;  // otherwise the range ends with what was recorded at the first page
    };

    HistoryPages(FetchPage fetch, HistorySelection selection, Options options);

    // Requires: !done(). The page may be empty.
    [[nodiscard]] std::optional<Refusal> read(v1::HistoryReadReply& page);
    [[nodiscard]] bool done() const { return limit_reached() || (complete_ && !options_.follow); }
    // The limit has ended the read before the end of the range.
    [[nodiscard]] bool cut_short() const { return limit_reached() && !complete_; }
    // The position to continue after.
    [[nodiscard]] const std::string& next() const { return selection_.after; }

  private:
    [[nodiscard]] bool limit_reached() const {
        return options_.limit != 0 && messages_ >= options_.limit;
    }

    const FetchPage fetch_;
    HistorySelection selection_;
    const Options options_;
    uint64_t messages_ = 0;
    bool complete_ = false;
};

}  // namespace quorate::ctl
