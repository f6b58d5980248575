// Which client has just fallen asleep at which address without DTLS, so that a repeat of its
// request is recognised. An entry never wakes a client: a NAT soon gives the address to another.
//
// A cache: the session's shard has the truth, and a PINGREQ with a client ID needs no entry.
// Bounded: 64 bytes a slot, and at most kSlotsMax; then the oldest entry makes room.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "broker/mqtt/limits.h"

namespace quorate::broker::mqttsn {

struct Sleeper {
    std::string client_id;
    LoopTime since{0};
    uint32_t sleep_s = 0;
    bool committed = false;  // otherwise only the shard knows whether it sleeps

    [[nodiscard]] LoopTime until() const { return since + std::chrono::seconds(sleep_s); }
};

class SleeperTable {
  public:
    static constexpr std::size_t kSlotsMax = 65'536;
    static constexpr std::size_t kClientIdBytesMax = 42;  // the specification allows 23

    explicit SleeperTable(LoopTime lifetime) : lifetime_(lifetime) {}

    // `address` is a keyed hash. None, or a longer client ID, leaves no entry.
    void put(uint64_t address, const std::optional<Sleeper>& sleeper);
    // None: there is none, or its lifetime or its sleep is over.
    [[nodiscard]] std::optional<Sleeper> find(uint64_t address, LoopTime now);

  private:
    struct Slot {
        uint64_t address = 0;
        LoopTime since = LoopTime::min();
        uint32_t sleep_s = 0;
        bool committed = false;
        uint8_t id_size = 0;  // 0: the slot is free
        std::array<char, kClientIdBytesMax> id{};
    };

    [[nodiscard]] std::span<Slot> bucket(uint64_t address);
    [[nodiscard]] Slot& victim(uint64_t address);
    [[nodiscard]] bool live(const Slot& slot, LoopTime now) const;
    void grow();

    LoopTime lifetime_;
    std::vector<Slot> slots_;
};

}  // namespace quorate::broker::mqttsn
