#include "broker/history/history_cursor.h"

#include <algorithm>
#include <utility>

namespace quorate::broker {

HistoryCursor::HistoryCursor(const HistoryFilter& filter, std::string client_id,
                             std::string cluster)
    : start_(filter.start), cluster_(std::move(cluster)), start_timeline_(filter.after.cluster) {
    query_.client_id = std::move(client_id);
    query_.filter = filter.topics;
    query_.since_ms = filter.since_ms;
    if (start_ != HistoryFilter::Start::Position) return;
    query_.session = filter.after.session;
    query_.after = filter.after.number;
}

cluster::HistoryQuery HistoryCursor::query(uint32_t bytes_max) const {
    cluster::HistoryQuery out = query_;
    out.bytes = bytes_max;
    out.waits = placed_;
    if (!placed_ && start_ == HistoryFilter::Start::Latest) out.messages = 0;
    return out;
}

HistoryCursor::Outcome HistoryCursor::take(cluster::HistoryPage& page, Time now) {
    switch (page.code) {
        case cluster::HistoryCode::Ok:
            break;
        case cluster::HistoryCode::NotFound:
            // A definition exists a moment before its session.
            return placed_ ? Outcome::Foreign : Outcome::Retry;
        case cluster::HistoryCode::OtherSession:
        case cluster::HistoryCode::Future:
            return Outcome::Foreign;
        case cluster::HistoryCode::Gone:
            return query_.after ? Outcome::Overtaken : Outcome::Retry;
        case cluster::HistoryCode::Unavailable:
            return Outcome::Retry;
        case cluster::HistoryCode::Failed:
            return Outcome::Failed;
    }
    if (!placed_ && query_.after && !page.timelines.knows(cluster_, start_timeline_, *query_.after))
        return Outcome::Foreign;
    const auto readable = [](const cluster::HistoryMessage& each) {
        return mqtt::decode_message(each.flat).has_value();
    };
    if (!std::ranges::all_of(page.messages, readable)) return Outcome::Failed;
    const bool from_the_end = !placed_ && start_ == HistoryFilter::Start::Latest;
    query_.session = page.session;
    query_.after = from_the_end ? page.newest : page.next;
    // The time only finds the start: a leader whose clock is behind must not hide later messages.
    if (!page.messages.empty() || (page.complete && start_ == HistoryFilter::Start::PastTime))
        query_.since_ms = 0;
    placed_ = true;
    page_ = std::move(page.messages);
    timelines_ = std::move(page.timelines);
    taken_at_ = now;
    for (const cluster::HistoryMessage& each : page_)
        page_bytes_ += sizeof(each) + each.flat.size();
    return Outcome::Taken;
}

std::optional<HistoryCursor::Item> HistoryCursor::front(Time now) {
    const auto held_s = static_cast<uint32_t>((now - taken_at_) / std::chrono::seconds(1));
    for (; holds_page(); pop()) {
        const cluster::HistoryMessage& next = page_[passed_];
        if (next.expired) continue;
        Item item{next.number, next.time_ms, *mqtt::decode_message(next.flat)};
        if (std::optional<uint32_t>& expiry = item.message.message_expiry_s) {
            if (held_s > 0 && held_s >= *expiry) continue;
            *expiry -= held_s;
        }
        return item;
    }
    return std::nullopt;
}

void HistoryCursor::pop() {
    if (++passed_ == page_.size()) clear_page();
}

void HistoryCursor::release_page() {
    if (!holds_page()) return;
    query_.after = page_[passed_].number - 1;
    clear_page();
}

void HistoryCursor::clear_page() {
    page_ = std::vector<cluster::HistoryMessage>();
    passed_ = 0;
    page_bytes_ = 0;
}

}  // namespace quorate::broker
