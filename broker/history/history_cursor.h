// Where one subscription stands in a history: the page that it holds, and the query for the next.
//
// The first page fixes the place to start from, so it is read before SUBACK. From then on each
// query names the last number that was passed. It can be repeated at any leader, and a deletion
// ahead of the cursor is answered as such.
//
// Pure. Thread: one. Errors: as an outcome. Bounded: one page. Spec: G13.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/history/history_filter.h"
#include "cluster/history/history_query.h"
#include "proto/mqtt/message.h"

namespace quorate::broker {

class HistoryCursor {
  public:
    using Time = std::chrono::milliseconds;  // monotonic

    enum class Outcome : uint8_t {
        Taken,
        Retry,      // ask again, after a pause
        Overtaken,  // the next message has been deleted
        Foreign,    // the position is not one of this history, or the history has been removed
        Failed,
    };
    struct Item {
        uint64_t number = 0;
        uint64_t time_ms = 0;
        mqtt::MessageView message;  // with the expiry that remains; valid until pop()
    };

    HistoryCursor(const HistoryFilter& filter, std::string client_id, std::string cluster);

    // Both require: !holds_page().
    [[nodiscard]] cluster::HistoryQuery query(uint32_t bytes_max) const;
    // Any answer to the present query. Its messages are moved from.
    [[nodiscard]] Outcome take(cluster::HistoryPage& page, Time now);

    // The next message of the page that has not expired. None: the page is used up.
    [[nodiscard]] std::optional<Item> front(Time now);
    void pop();
    // Frees what is left of the page; the next query reads it again.
    void release_page();

    // A page has been taken.
    [[nodiscard]] bool placed() const { return placed_; }
    [[nodiscard]] bool holds_page() const { return !page_.empty(); }
    [[nodiscard]] uint64_t page_bytes() const { return page_bytes_; }
    [[nodiscard]] Time page_taken_at() const { return taken_at_; }
    [[nodiscard]] SessionId session() const { return query_.session; }
    // HistoryPosition::cluster of a message of the page.
    [[nodiscard]] std::string timeline_of(uint64_t number) const {
        return on_timeline(cluster_, timelines_.token_of(number));
    }

  private:
    void clear_page();

    cluster::HistoryQuery query_;
    HistoryFilter::Start start_;
    std::string cluster_;
    std::string start_timeline_;  // of a position
    Timelines timelines_;
    bool placed_ = false;
    std::vector<cluster::HistoryMessage> page_;
    std::size_t passed_ = 0;  // of page_
    uint64_t page_bytes_ = 0;
    Time taken_at_{0};
};

}  // namespace quorate::broker
