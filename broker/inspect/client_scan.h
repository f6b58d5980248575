// Shows each connected client of a node to a visitor, a slice of one loop at a time.
//
// Thread: one that may wait; the visitor runs on the loops. Errors: Unavailable when a loop does
// not answer in time; the visitor is lost then.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "broker/inspect/client_reader.h"
#include "broker/inspect/loop_visit.h"

namespace quorate::broker {

// Calls visitor->visit(FrontEnd&, const Client&). False: the time was up before the last client.
// The visitor moves to the loop and back, so a caller who gives up waiting leaves nothing behind.
template <typename Visitor>
[[nodiscard]] Result<bool> scan_clients(const std::vector<FrontEnd*>& loops,
                                        std::chrono::milliseconds within,
                                        std::unique_ptr<Visitor>& visitor) {
    constexpr uint32_t kSlotsPerTurn = 512;
    const auto deadline = std::chrono::steady_clock::now() + within;
    for (FrontEnd* loop : loops) {
        uint32_t from = 0;
        do {
            if (std::chrono::steady_clock::now() >= deadline) return false;
            auto back = on_loop(*loop, within, [loop, from, moved = std::move(visitor)]() mutable {
                const std::vector<std::string> no_listeners;
                ClientReader reader(*loop, no_listeners);
                const uint32_t end = std::min(loop->slots(), from + kSlotsPerTurn);
                for (uint32_t slot = from; slot < end; ++slot) {
                    const Client* client = reader.connected(slot);
                    if (client != nullptr && client->policy().has_session)
                        moved->visit(*loop, *client);
                }
                return std::pair(std::move(moved), end < loop->slots() ? end : 0U);
            });
            if (!back) return loop_is_busy();
            visitor = std::move(back->first);
            from = back->second;
        } while (from != 0);
    }
    return true;
}

}  // namespace quorate::broker
