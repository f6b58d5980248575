#include "broker/frontend/client_rates.h"

#include <algorithm>

namespace quorate::broker {

bool ClientRates::take(uint64_t client, uint32_t count, Time period, Time now) {
    if (count == 0) return true;
    const Time each = period / count;
    return spend(client, each, period - each, now);
}

bool ClientRates::spend(uint64_t client, Time cost, Time ahead, Time now) {
    Part& part = parts_[client % kParts];
    const std::lock_guard lock(part.mutex);
    if (part.whole_at.size() >= kPartMax && !part.whole_at.contains(client)) {
        std::erase_if(part.whole_at, [now](const auto& entry) { return entry.second <= now; });
        if (part.whole_at.size() >= kPartMax) part.whole_at.clear();
    }
    Time& whole_at = part.whole_at[client];
    whole_at = std::max(whole_at, now);
    if (whole_at > now + ahead) return false;
    whole_at += cost;
    return true;
}

void ClientRates::give_back(uint64_t client, Time cost) {
    Part& part = parts_[client % kParts];
    const std::lock_guard lock(part.mutex);
    const auto found = part.whole_at.find(client);
    if (found != part.whole_at.end()) found->second -= cost;
}

}  // namespace quorate::broker
