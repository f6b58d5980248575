#include "broker/frontend/client_index.h"

#include <algorithm>

namespace quorate::broker {

void ClientIndex::add_unnamed(uint32_t slot) {
    remove(slot);
    link(slot, AffectedClients::By::User, kUnnamed);
}

void ClientIndex::set_names(uint32_t slot, std::string_view user, std::string_view client_id,
                            std::string_view tenant) {
    using enum AffectedClients::By;
    remove(slot);
    const auto put = [&](AffectedClients::By by, std::string_view name) {
        if (!name.empty())
            link(slot, by, static_cast<uint32_t>(AffectedClients::key_of(by, name) % kChains));
    };
    put(User, user);
    put(ClientId, client_id);
    put(Tenant, tenant);
}

void ClientIndex::remove(uint32_t slot) {
    const uint32_t first = kHeads + slot * kLinksPerSlot;
    for (auto at = static_cast<uint32_t>(links_.size()); at < first + kLinksPerSlot; ++at)
        links_.push_back({at, at});
    for (uint32_t at = first; at < first + kLinksPerSlot; ++at) {
        const auto [before, after] = links_[at];
        links_[before].after = after;
        links_[after].before = before;
        links_[at] = {at, at};
    }
}

void ClientIndex::link(uint32_t slot, AffectedClients::By by, uint32_t head) {
    const uint32_t at = kHeads + slot * kLinksPerSlot + static_cast<uint32_t>(by);
    links_[at] = {head, links_[head].after};
    links_[links_[head].after].before = at;
    links_[head].after = at;
}

bool ClientIndex::list(const std::vector<uint64_t>& keys, std::size_t most,
                       std::vector<uint32_t>& slots) const {
    if (links_.empty()) return true;
    const auto take = [&](uint32_t head) {
        for (uint32_t at = links_[head].after; at != head && slots.size() < most;
             at = links_[at].after)
            slots.push_back((at - kHeads) / kLinksPerSlot);
    };
    take(kUnnamed);
    for (const uint64_t key : keys)
        take(static_cast<uint32_t>(key % kChains));
    if (slots.size() >= most) return false;
    std::ranges::sort(slots);
    slots.erase(std::ranges::unique(slots).begin(), slots.end());
    return true;
}

void ClientWalk::add(const AffectedClients& affected, const ClientIndex& index, std::size_t slots) {
    if (affected.none()) return;
    if (!affected.all() && index.list(affected.keys(), kListedMax, listed_)) return;
    listed_ = std::vector<uint32_t>();
    below_ = static_cast<uint32_t>(slots);
}

uint32_t ClientWalk::next() {
    if (listed_.empty()) return --below_;
    const uint32_t slot = listed_.back();
    listed_.pop_back();
    return slot;
}

}  // namespace quorate::broker
