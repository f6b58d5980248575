// The key `batch` of a sink.
#pragma once

#include <chrono>
#include <cstddef>

namespace quorate::broker::connector {

struct BatchSettings {
    std::size_t messages = 1000;
    std::size_t bytes = std::size_t{1} << 20U;  // a larger message travels alone
    std::chrono::milliseconds delay{0};         // that a batch may wait to become full
};

}  // namespace quorate::broker::connector
