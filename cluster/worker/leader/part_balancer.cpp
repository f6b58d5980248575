#include "cluster/worker/leader/part_balancer.h"

#include <algorithm>

#include "cluster/mutants.h"

namespace quorate::cluster {

bool SpreadTrigger::count(uint32_t rate, uint64_t period_ms, uint64_t now_ms) {
    if (messages_ > 0 && now_ms >= since_ms_ + period_ms) {
        const bool busy = messages_ * 1'000 >= rate * (now_ms - since_ms_);
        busy_periods_ = busy ? std::min(busy_periods_ + 1, 2U) : 0;
        messages_ = 0;
    }
    if (messages_++ == 0) since_ms_ = now_ms;
    return busy_periods_ == 2;
}

void PartBalancer::hear(ShardId part, PartLoad load, uint32_t backlog, uint64_t now_ms) {
    // A Ready report is kept too, so that the home balances once more and marks the part not busy.
    reports_[part] = {load, load == PartLoad::Ready ? 0 : backlog, now_ms};
}

PartLoad PartBalancer::load(ShardId part, uint64_t now_ms) const {
    const auto found = reports_.find(part);
    const bool valid = found != reports_.end() && now_ms < found->second.at_ms + kReportValidMs;
    return valid ? found->second.load : PartLoad::Ready;
}

std::vector<PartBalancer::Request> PartBalancer::requests(Home home, uint64_t now_ms) {
    std::erase_if(reports_,
                  [&](const auto& entry) { return load(entry.first, now_ms) == PartLoad::Ready; });
    const bool hungry = !home.has_backlog && home.any_takes;
    // A home that always has messages of its own still gives stalled parts half of its pace.
    bool has_earned = home.consumed >= consumed_then_ + uint64_t{kRequestMax} * 2;
    std::vector<Request> out;
    auto at = reports_.upper_bound(last_asked_);
    for (std::size_t left = reports_.size(); left > 0; --left, ++at) {
        if (at == reports_.end()) at = reports_.begin();
        Report& report = at->second;
        uint32_t messages = std::min(report.backlog, kRequestMax);
        if (report.load == PartLoad::Lagging) {
            const bool idle = hungry && !mutated(RuleMutant::LaggingPartKept);
            messages =
                static_cast<uint32_t>(std::min<uint64_t>(messages, idle ? home.idle_room : 0));
        } else if (!hungry && !has_earned && !mutated(RuleMutant::BacklogAlwaysReturned)) {
            messages = 0;
        }
        if (messages == 0) continue;
        out.push_back({at->first, messages});
        home.idle_room -= std::min<uint64_t>(messages, home.idle_room);
        report.backlog = 0;
        last_asked_ = at->first;
        consumed_then_ = home.consumed;
        has_earned = false;
    }
    return out;
}

}  // namespace quorate::cluster
