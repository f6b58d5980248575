// Waits for what RocksDB's background threads do.
#pragma once

#include <chrono>
#include <thread>

namespace quorate::test {

template <typename Condition>
bool comes_true(Condition condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    while (!condition() && std::chrono::steady_clock::now() < deadline)
        std::this_thread::yield();
    return condition();
}

}  // namespace quorate::test
