#include "cluster/worker/history/history_followers.h"

#include <algorithm>
#include <iterator>

namespace quorate::cluster {

bool HistoryFollowers::park(uint64_t request, ShardId shard, const HistoryQuery& query,
                            const HistoryStatus& status, Time now) {
    const uint64_t newest = status.next - 1;
    const uint64_t after = query.after.value_or(status.first - 1);
    const bool refused = (query.session != SessionId() && query.session != status.session) ||
                         after > newest || after + 1 < status.first;
    if (refused || query.newest_first || query.through <= newest || query.messages == 0)
        return false;
    const Followed fresh{newest, now, now + HistoryQuery::kWaitMax};
    Followed& history = histories_.try_emplace({shard, status.session}, fresh).first->second;
    // Under load a follower is never at the very end, so it counts as caught up if it has all that
    // the last release gave. A reader that is a full page behind the end is never delayed.
    if (after < history.released || newest - after >= HistoryQuery::kMessagesMax) return false;
    if (history.parked.empty()) {
        history.wait_until = now + HistoryQuery::kWaitMax;
        history.lowest_after = after;
    }
    history.lowest_after = std::min(history.lowest_after, after);
    history.parked.push_back(request);
    return true;
}

std::vector<uint64_t> HistoryFollowers::release(const Lookup& lookup, Time now) {
    std::vector<uint64_t> out;
    for (auto at = histories_.begin(); at != histories_.end();) {
        Followed& history = at->second;
        bool forget = history.parked.empty() && now >= history.wait_until;
        if (!history.parked.empty() && now >= history.quiet_until) {
            const auto newest = lookup(at->first.first, at->first.second);
            forget = !newest;
            const bool grown = newest && *newest > history.lowest_after;
            if (forget || grown || now >= history.wait_until) {
                out.insert(out.end(), history.parked.begin(), history.parked.end());
                history.parked.clear();
                history.wait_until = now + HistoryQuery::kWaitMax;
            }
            if (grown) {
                history.released = *newest;
                history.quiet_until = now + kBatch;
            }
        }
        at = forget ? histories_.erase(at) : std::next(at);
    }
    return out;
}

std::optional<HistoryFollowers::Time> HistoryFollowers::next_release(Time now) const {
    std::optional<Time> first;
    for (const auto& [name, history] : histories_) {
        if (history.parked.empty()) continue;
        const Time due = history.quiet_until > now ? history.quiet_until : history.wait_until;
        first = std::min(first.value_or(due), due);
    }
    return first;
}

}  // namespace quorate::cluster
