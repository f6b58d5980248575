#include "broker/edge/mqttsn/completed_requests.h"

namespace quorate::broker::mqttsn {

void CompletedRequests::add(const Entry& entry, LoopTime now) {
    if (entries_.size() == entries_.capacity())
        std::erase_if(entries_, [now](const Entry& each) { return each.until <= now; });
    if (entries_.size() >= kEntriesMax)
        entries_.erase(entries_.begin(), entries_.begin() + kEntriesMax / 4);
    entries_.push_back(entry);
}

const CompletedRequests::Entry* CompletedRequests::find(RequestKind kind, uint16_t message_id,
                                                        LoopTime now) const {
    for (auto at = entries_.rbegin(); at != entries_.rend() && at->until > now; ++at) {
        if (at->message_id == message_id && at->kind == kind) return &*at;
    }
    return nullptr;
}

void CompletedRequests::keep_only(Type answer) {
    std::erase_if(entries_, [answer](const Entry& each) { return each.answer != answer; });
    entries_.shrink_to_fit();
}

std::optional<LoopTime> CompletedRequests::deadline() const {
    if (entries_.empty()) return std::nullopt;
    return entries_.back().until;
}

void CompletedRequests::tick(LoopTime now) {
    if (!entries_.empty() && entries_.back().until <= now) entries_ = std::vector<Entry>();
}

}  // namespace quorate::broker::mqttsn
