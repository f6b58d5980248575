// Shows connected clients of a node to a visitor, a slice of one loop at a time.
//
// Thread: one that may wait; the visitor runs on the loops. Errors: Unavailable when a loop does
// not answer in time; the visitor is lost then.
#pragma once

#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "broker/inspect/client_reader.h"
#include "broker/inspect/loop_visit.h"

namespace quorate::broker {

// Calls visitor->visit(FrontEnd&, const Client&) for the clients of `only` and for a few others.
// False: the time was up before the last client.
// The visitor moves to the loop and back, so a caller who gives up waiting leaves nothing behind.
template <typename Visitor>
[[nodiscard]] Result<bool> scan_clients(const std::vector<FrontEnd*>& loops,
                                        std::chrono::milliseconds within,
                                        const AffectedClients& only,
                                        std::unique_ptr<Visitor>& visitor) {
    constexpr uint32_t kSlotsPerTurn = 512;
    struct Scan {
        std::unique_ptr<Visitor> visitor;
        AffectedClients unlisted;
        ClientWalk walk{};
    };
    const auto deadline = std::chrono::steady_clock::now() + within;
    for (FrontEnd* loop : loops) {
        Scan scan{std::move(visitor), only};
        bool late = false;
        do {
            late = std::chrono::steady_clock::now() >= deadline;
            if (late) break;
            auto back = on_loop(*loop, within, [loop, own = std::move(scan)]() mutable {
                own.walk.add(std::exchange(own.unlisted, {}), loop->context().index, loop->slots());
                const std::vector<std::string> no_listeners;
                ClientReader reader(*loop, no_listeners);
                for (uint32_t seen = 0; seen < kSlotsPerTurn && !own.walk.done(); ++seen) {
                    const Client* client = reader.connected(own.walk.next());
                    if (client != nullptr && client->policy().has_session)
                        own.visitor->visit(*loop, *client);
                }
                return std::move(own);
            });
            if (!back) return loop_is_busy();
            scan = std::move(*back);
        } while (!scan.walk.done());
        visitor = std::move(scan.visitor);
        if (late) return false;
    }
    return true;
}

}  // namespace quorate::broker
