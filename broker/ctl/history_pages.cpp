#include "broker/ctl/history_pages.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/histories.pb.h>

namespace quorate::ctl {
namespace {

constexpr uint64_t kPageMessagesMax = 1000;

v1::HistoryReadRequest page_request(const HistorySelection& selection, uint64_t messages) {
    v1::HistoryReadRequest out;
    out.set_name(selection.name);
    copy_range(selection, *out.mutable_range());
    out.set_limit(static_cast<uint32_t>(std::min(messages, kPageMessagesMax)));
    return out;
}

// A duration would move on between the pages.
void pin_times(const v1::HistoryReadReply& page, HistorySelection& selection) {
    selection.since = page.since();
    selection.until = page.until();
}

}  // namespace

void copy_range(const HistorySelection& from, v1::HistoryRange& to) {
    to.set_topic(from.topic);
    to.set_since(from.since);
    to.set_until(from.until);
    to.set_after(from.after);
    to.set_through(from.through);
}

// The search keeps no message, so `last` may be of any size.
std::optional<Refusal> pin_selection(const FetchPage& fetch, HistorySelection& selection) {
    uint64_t wanted = selection.last;
    std::string through = selection.through;
    v1::HistoryReadReply page;
    do {
        v1::HistoryReadRequest asked = page_request(selection, std::max<uint64_t>(wanted, 1));
        asked.mutable_range()->set_through(through);
        asked.set_newest_first(true);
        asked.set_no_payloads(true);
        if (auto refusal = fetch(asked, page)) return refusal;
        pin_times(page, selection);
        if (selection.through.empty()) selection.through = page.newest();
        through = page.next();
        wanted -= std::min(wanted, static_cast<uint64_t>(page.messages_size()));
    } while (wanted > 0 && !page.complete());
    if (selection.last != 0 && !page.complete()) selection.after = through;
    return std::nullopt;
}

HistoryPages::HistoryPages(FetchPage fetch, HistorySelection selection, Options options)
    : fetch_(std::move(fetch)), selection_(std::move(selection)), options_(options) {}

std::optional<Refusal> HistoryPages::read(v1::HistoryReadReply& page) {
    v1::HistoryReadRequest asked = page_request(
        selection_, options_.limit == 0 ? kPageMessagesMax : options_.limit - messages_);
    asked.set_no_payloads(!options_.payloads);
    asked.set_wait(options_.follow && complete_);
    if (auto refusal = fetch_(asked, page)) return refusal;
    pin_times(page, selection_);
    if (!options_.follow && selection_.through.empty()) selection_.through = page.newest();
    selection_.after = page.next();
    messages_ += static_cast<uint64_t>(page.messages_size());
    complete_ = page.complete();
    return std::nullopt;
}

}  // namespace quorate::ctl
