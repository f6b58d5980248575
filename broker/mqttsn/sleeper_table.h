// Which client fell asleep at which address, for a DISCONNECT or PINGREQ that does not name it.
//
// A cache: the session's shard has the truth, and a PINGREQ with a client ID needs no entry.
// Bounded: 64 bytes a slot, and at most kSlotsMax; then the sleep that ends first makes room.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "broker/mqtt/limits.h"

namespace quorate::broker::mqttsn {

class SleeperTable {
  public:
    static constexpr std::size_t kSlotsMax = 65'536;
    static constexpr std::size_t kClientIdBytesMax = 42;  // the specification allows 23

    struct Sleeper {
        uint64_t address = 0;  // a keyed hash
        LoopTime since{0};
        uint32_t sleep_s = 0;
        bool committed = false;  // otherwise only the shard knows whether it sleeps
        uint8_t id_size = 0;     // 0: the slot is free
        std::array<char, kClientIdBytesMax> id{};

        [[nodiscard]] std::string_view client_id() const { return {id.data(), id_size}; }
        [[nodiscard]] LoopTime until() const { return since + std::chrono::seconds(sleep_s); }
    };

    // A longer client ID is not kept.
    void put(uint64_t address, std::string_view client_id, LoopTime now, uint32_t sleep_s,
             bool committed);
    void erase(uint64_t address);
    // Null: there is none, or its sleep is over. Valid until the next put().
    [[nodiscard]] const Sleeper* find(uint64_t address, LoopTime now);

  private:
    [[nodiscard]] std::span<Sleeper> bucket(uint64_t address);
    [[nodiscard]] Sleeper& victim(uint64_t address);
    void grow();

    std::vector<Sleeper> slots_;
};

}  // namespace quorate::broker::mqttsn
