// The user properties that give a recorded message its position and time.
//
// Pure. Thread: any. Errors: none; `forward` is a checked block of properties.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/history/history_position.h"

namespace quorate::broker {

// `forward` with `quorate-position` and `quorate-time` in place of any that it has.
[[nodiscard]] std::string with_history_properties(std::string_view forward,
                                                  const HistoryPosition& position,
                                                  uint64_t time_ms);

}  // namespace quorate::broker
