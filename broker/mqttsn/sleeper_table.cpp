#include "broker/mqttsn/sleeper_table.h"

#include <algorithm>
#include <utility>

namespace quorate::broker::mqttsn {
namespace {

constexpr std::size_t kWays = 16;

}  // namespace

std::span<SleeperTable::Sleeper> SleeperTable::bucket(uint64_t address) {
    if (slots_.empty()) return {};
    return std::span(slots_).subspan(address % (slots_.size() / kWays) * kWays, kWays);
}

SleeperTable::Sleeper& SleeperTable::victim(uint64_t address) {
    const std::span<Sleeper> slots = bucket(address);
    return *std::ranges::min_element(slots, {}, &Sleeper::until);
}

void SleeperTable::grow() {
    const std::size_t size = std::max(kWays, slots_.size() * 2);
    for (const Sleeper& each : std::exchange(slots_, std::vector<Sleeper>(size))) {
        if (each.id_size != 0) victim(each.address) = each;
    }
}

void SleeperTable::put(uint64_t address, std::string_view client_id, LoopTime now, uint32_t sleep_s,
                       bool committed) {
    erase(address);
    if (client_id.size() > kClientIdBytesMax) return;
    while (slots_.empty() || (victim(address).until() > now && slots_.size() < kSlotsMax))
        grow();
    Sleeper& slot = victim(address);
    slot = {address, now, sleep_s, committed, static_cast<uint8_t>(client_id.size()), {}};
    std::ranges::copy(client_id, slot.id.begin());
}

void SleeperTable::erase(uint64_t address) {
    for (Sleeper& each : bucket(address)) {
        if (each.address == address) each = {};
    }
}

const SleeperTable::Sleeper* SleeperTable::find(uint64_t address, LoopTime now) {
    for (const Sleeper& each : bucket(address)) {
        if (each.address == address && each.id_size != 0 && each.until() > now) return &each;
    }
    return nullptr;
}

}  // namespace quorate::broker::mqttsn
