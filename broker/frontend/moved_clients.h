// Remembers the clients that a rebalance has recently moved, by a hash of their client ID.
//
// A load balancer may send such a client to a node that has enough clients. That node closes the
// connection, so that the client tries again. It does so only for a few seconds after the move,
// because the client may know no other address. No other client is ever turned away.
//
// Thread: any; the caller passes the time. Owner: NodeStatus. Errors: none.
// Bounded: beyond kMax moves the oldest are forgotten, and those clients may be moved again.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string_view>
#include <unordered_map>
#include <utility>

namespace quorate::broker {

class MovedClients {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::seconds kTurnedAwayFor{5};
    static constexpr std::chrono::minutes kRememberedFor{5};
    static constexpr std::size_t kMax = std::size_t{1} << 16U;

    [[nodiscard]] static uint64_t key_of(std::string_view client_id);

    // Records a move. `own` is true if this node is the one that disconnects the client.
    void add(uint64_t key, bool own, Time now);
    // Declares that this node has enough clients until that time, and so turns moved ones away.
    void set_full_until(Time until) { full_until_.store(until, std::memory_order_relaxed); }
    [[nodiscard]] bool turns_away(std::string_view client_id, Time now) const;
    // Returns true if this node itself moved the client within kRememberedFor. If such a client
    // connects here again, it has found no other node.
    [[nodiscard]] bool came_back(std::string_view client_id, Time now) const;
    void expire(Time now);

  private:
    struct Move {
        Time at{0};
        bool own = false;
    };
    void forget_oldest();

    std::atomic<Time> full_until_{Time(0)};
    std::atomic<bool> any_{false};  // lets came_back() skip the lock while no move is known
    mutable std::mutex mutex_;      // guards the members below
    std::unordered_map<uint64_t, Move> moves_;
    std::deque<std::pair<uint64_t, Time>> by_age_;
};

}  // namespace quorate::broker
