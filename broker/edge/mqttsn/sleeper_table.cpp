#include "broker/edge/mqttsn/sleeper_table.h"

#include <algorithm>
#include <utility>

namespace quorate::broker::mqttsn {
namespace {

constexpr std::size_t kWays = 16;

}  // namespace

std::span<SleeperTable::Slot> SleeperTable::bucket(uint64_t address) {
    if (slots_.empty()) return {};
    return std::span(slots_).subspan(address % (slots_.size() / kWays) * kWays, kWays);
}

SleeperTable::Slot& SleeperTable::victim(uint64_t address) {
    const std::span<Slot> slots = bucket(address);
    return *std::ranges::min_element(slots, {}, &Slot::since);
}

bool SleeperTable::live(const Slot& slot, LoopTime now) const {
    return slot.id_size != 0 &&
           now - slot.since < std::min<LoopTime>(lifetime_, std::chrono::seconds(slot.sleep_s));
}

void SleeperTable::grow() {
    const std::size_t size = std::max(kWays, slots_.size() * 2);
    for (const Slot& each : std::exchange(slots_, std::vector<Slot>(size))) {
        if (each.id_size != 0) victim(each.address) = each;
    }
}

void SleeperTable::put(uint64_t address, const std::optional<Sleeper>& sleeper) {
    for (Slot& each : bucket(address)) {
        if (each.address == address) each = {};
    }
    if (!sleeper || sleeper->client_id.size() > kClientIdBytesMax) return;
    while (slots_.empty() || (live(victim(address), sleeper->since) && slots_.size() < kSlotsMax))
        grow();
    const auto id_size = static_cast<uint8_t>(sleeper->client_id.size());
    Slot& slot = victim(address);
    slot = {address, sleeper->since, sleeper->sleep_s, sleeper->committed, id_size, {}};
    std::ranges::copy(sleeper->client_id, slot.id.begin());
}

std::optional<Sleeper> SleeperTable::find(uint64_t address, LoopTime now) {
    for (const Slot& each : bucket(address)) {
        if (each.address != address || !live(each, now)) continue;
        return Sleeper{{each.id.data(), each.id_size}, each.since, each.sleep_s, each.committed};
    }
    return std::nullopt;
}

}  // namespace quorate::broker::mqttsn
