#include "broker/connector/bacnet/poller.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace quorate::broker::connector::bacnet {

Poller::Poller(const Site& site, Client& client, ReadObserver& observer, const Backoff& backoff)
    : client_(client),
      last_turns_(site.devices.size()),
      last_doubts_(site.devices.size()),
      jumped_(site.devices.size()) {
    readers_.reserve(site.devices.size());
    for (std::size_t device = 0; device < site.devices.size(); ++device)
        readers_.emplace_back(site, device, backoff, observer);
}

Milliseconds Poller::due(std::size_t device, const Demand& demand) const {
    const Milliseconds turn = client_.turn_at(device);
    if (turn == gateway::kNever || demand.spared.contains(device)) return gateway::kNever;
    if (demand.checks.contains(device)) return turn;
    return std::max(turn, readers_[device].due(client_.doubt_at(device)));
}

Call Poller::call_for(Milliseconds now, std::size_t device, const Demand& demand) {
    Call call =
        readers_[device].next(now, client_.doubt_at(device), demand.checks.contains(device));
    if (demand.hasty && call.request.service == Service::ReadPropertyMultiple) call.hasty = true;
    return call;
}

Milliseconds Poller::poll(Milliseconds now, const Demand& demand) {
    std::vector<std::tuple<bool, uint64_t, std::size_t>> queue;
    Milliseconds next = gateway::kNever;
    for (std::size_t device = 0; device < readers_.size(); ++device) {
        if (const Milliseconds at = due(device, demand); at > now) {
            next = std::min(next, at);
            continue;
        }
        const bool jumps = demand.checks.contains(device) && !jumped_[client_.network_of(device)];
        if (readers_[device].recovering()) last_doubts_[device] = 0;
        const bool doubtful = readers_[device].doubts(now, client_.doubt_at(device));
        queue.emplace_back(!jumps, (doubtful ? last_doubts_ : last_turns_)[device], device);
    }
    std::ranges::sort(queue);
    for (const auto& [in_order, last_turn, device] : queue) {
        if (due(device, demand) <= now) {
            Call call = call_for(now, device, demand);
            const bool doubtful = call.doubtful;
            if (client_.start(now, device, std::move(call))) {
                last_turns_[device] = ++turns_;
                if (doubtful) last_doubts_[device] = turns_;
                jumped_[client_.network_of(device)] = !in_order;
            }
        }
        next = std::min(next, due(device, demand));
    }
    return next;
}

}  // namespace quorate::broker::connector::bacnet
