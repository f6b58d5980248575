#include "tests/sim/history/history_model.h"

#include <algorithm>
#include <utility>

#include "proto/mqtt/message.h"
#include "proto/mqtt/topic.h"

namespace quorate::sim::histories {

using cluster::HistoryCode;

std::string HistoryModel::check_entry(const cluster::HistoryLog& log, ClusterTime now) {
    const cluster::HistoryHead& head = log.head();
    const cluster::HistoryHead before = std::exchange(last_, head);
    const uint64_t counted =
        head.dropped_age + head.dropped_bytes + head.dropped_budget + head.dropped_purged;
    if (log.next() != size() + 1) return "M17: an acknowledged message has no number, or two";
    if (head.first < before.first) return "M17: a hidden message is visible again";
    if (counted != head.first - 1) return "M17: a deleted message is not counted";
    const uint64_t aged = head.dropped_age - before.dropped_age;
    if (aged > 0 && !head.limits.too_old(at(before.first + aged - 1).at, now))
        return "M17: a message is deleted for its age too early";
    if (log.bytes() > head.limits.bytes_max && log.segments().size() > 1)
        return "M17: the history exceeds its limit";
    const bool early =
        head.dropped_bytes != before.dropped_bytes || head.dropped_budget != before.dropped_budget;
    if (early && head.dropped_purged == before.dropped_purged && log.segments().empty())
        return "M17: the open segment is deleted for its size";
    return {};
}

std::string HistoryModel::check_page(const Reading& reading,
                                     const cluster::HistoryPage& page) const {
    const cluster::HistoryQuery& query = reading.query;
    const uint64_t after = query.after.value_or(0);
    const uint64_t through = std::min(query.through, reading.newest);
    if (after > reading.newest)
        return page.code == HistoryCode::Future ? "" : "M17: a position in the future is taken";
    const bool overtaken = reading.first_when_done != reading.first_when_planned;
    if (page.code == HistoryCode::Unavailable && overtaken) return {};
    const auto hidden = [&](uint64_t first) {
        return query.after && after < through &&
               (after + 1 < first || reading.limits.too_old(at(after + 1).at, reading.now));
    };
    if (page.code == HistoryCode::Gone)
        return hidden(reading.first_when_done) ? "" : "M17: a kept position is refused";
    if (page.code != HistoryCode::Ok) return "M17: a read fails";
    if (hidden(reading.first_when_planned)) return "M17: a read passes over a deleted range";
    if (page.newest != reading.newest) return "M17: a read misses what was recorded before it";
    if (!page.complete && page.next == (query.newest_first ? through : after))
        return "M17: a page makes no progress";
    if (page.complete) return check_messages(reading, page, after + 1, through);
    return query.newest_first ? check_messages(reading, page, page.next + 1, through)
                              : check_messages(reading, page, after + 1, page.next);
}

std::string HistoryModel::check_messages(const Reading& reading, const cluster::HistoryPage& page,
                                         uint64_t from, uint64_t to) const {
    const cluster::HistoryQuery& query = reading.query;
    std::vector<cluster::HistoryMessage> found = page.messages;
    if (found.size() > query.messages) return "M17: a page is too long";
    if (query.newest_first) std::ranges::reverse(found);
    auto next = found.begin();
    for (uint64_t number = std::max(from, reading.first_when_planned); number <= to; ++number) {
        const Message& message = at(number);
        if (reading.limits.too_old(message.at, reading.now) || message.wall_ms < query.since_ms ||
            message.wall_ms >= query.until_ms ||
            !(query.filter.empty() || mqtt::filter_matches(query.filter, message.topic)))
            continue;
        if (next == found.end() || next->number != number) {
            // Without a position, a read begins at whatever is the oldest by then.
            if (!query.after && next == found.begin() && number < reading.first_when_done) continue;
            return "M17: a page has a hole at " + std::to_string(number);
        }
        const auto read = mqtt::decode_message(next->flat);
        if (!read || read->topic != message.topic || read->payload != message.payload ||
            next->time_ms != message.wall_ms)
            return "M17: a position names another message";
        ++next;
    }
    return next == found.end() ? "" : "M17: a page has a message that it should not have";
}

}  // namespace quorate::sim::histories
