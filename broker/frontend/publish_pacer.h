// Holds back PUBACK and PUBREC of this loop's publishers while a subscriber is slow (G11).
//
// A held answer is final: it keeps no ticket, credit or place in a lane, and it leaves before the
// server ends the connection. A client whose own queue is above its threshold is not held, or two
// services that publish to each other would both crawl.
//
// Thread: the loop's. Owner: the front-end. Errors: none. Memory: one entry for each held answer,
// which Receive Maximum bounds.
#pragma once

#include <cstdint>
#include <functional>
#include <queue>
#include <vector>

#include "broker/mqtt/limits.h"

namespace quorate::broker {

class Client;
class LoopContext;

// What one publisher has been held for. A subscriber that trickles, or returns under new ids, must
// not stall it for good: holds above kShortHold add up to kLongHoldsMax in a kPeriod at most.
class PaceAccount {
  public:
    static constexpr LoopTime kShortHold{1'000};
    static constexpr LoopTime kLongHoldsMax{60'000};
    static constexpr LoopTime kPeriod{600'000};

    // What it is held for when a subscriber asks for `hold`.
    [[nodiscard]] LoopTime charge(LoopTime now, LoopTime hold);
    void exempt_until(LoopTime until) { exempt_until_ = until; }
    void end_holds(LoopTime now) { held_until_ = now; }

    [[nodiscard]] uint64_t held_answers() const { return held_answers_; }
    [[nodiscard]] LoopTime held_until() const { return held_until_; }

  private:
    LoopTime exempt_until_{0};
    LoopTime held_until_{0};
    LoopTime long_until_{0};
    LoopTime period_ends_{0};
    LoopTime long_holds_{0};  // in this period; holds at the same time count once
    uint64_t held_answers_ = 0;
};

class PublishPacer {
  public:
    explicit PublishPacer(LoopContext& loop) : loop_(loop) {}

    // True: the channel is to hold the answer to this ticket, and will be told when to send it.
    [[nodiscard]] bool hold(Client& client, uint32_t ticket, uint16_t hold_ms) {
        return hold_ms != 0 && start_hold(client, ticket, LoopTime(hold_ms));
    }
    // The client's own queue is above its threshold: its holds end, and none begins for `valid`.
    void backlogged(Client& client, LoopTime valid);
    // At the end of each turn.
    void release_due() {
        if (!held_.empty()) release();
    }

  private:
    struct Held {
        LoopTime due{0};
        uint32_t slot = 0;
        uint32_t generation = 0;
        uint32_t ticket = 0;
        bool all = false;  // of the client's answers
        bool operator>(const Held& other) const { return due > other.due; }
    };

    [[nodiscard]] bool start_hold(Client& client, uint32_t ticket, LoopTime asked);
    void release();

    LoopContext& loop_;
    std::priority_queue<Held, std::vector<Held>, std::greater<>> held_;
};

}  // namespace quorate::broker
