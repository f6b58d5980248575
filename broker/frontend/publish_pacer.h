// Holds back PUBACK and PUBREC of this loop's publishers while a subscriber is slow (G11).
//
// A held answer is already decided: it occupies no ticket, credit or place in a lane, and it is
// sent before the server ends the connection. A client whose own queue is above its threshold is
// not held, or two services that publish to each other would slow each other down.
//
// Thread: the event loop's. Owner: the front-end. Errors: none. Memory: there is one entry for each
// held answer, and Receive Maximum bounds their number.
#pragma once

#include <cstdint>
#include <functional>
#include <queue>
#include <vector>

#include "broker/mqtt/limits.h"

namespace quorate::broker {

class Client;
class LoopContext;

// Tracks how long one publisher's answers have been held. A subscriber that reads very slowly, or
// returns under new client IDs, must not stall the publisher for good. So holds longer than
// kShortHold add up to at most kLongHoldsMax in each kPeriod; further ones are cut to kShortHold.
class PaceAccount {
  public:
    static constexpr LoopTime kShortHold{1'000};
    static constexpr LoopTime kLongHoldsMax{60'000};
    static constexpr LoopTime kPeriod{600'000};

    // Charges the hold that a subscriber asks for, and returns how long the answer is really held.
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
    LoopTime long_holds_{0};  // the total in this period; overlapping holds count once
    uint64_t held_answers_ = 0;
};

class PublishPacer {
  public:
    explicit PublishPacer(LoopContext& loop) : loop_(loop) {}

    // Returns true if the channel must hold the answer to this ticket until it is told to send it.
    [[nodiscard]] bool hold(Client& client, uint32_t ticket, uint16_t hold_ms) {
        return hold_ms != 0 && start_hold(client, ticket, LoopTime(hold_ms));
    }
    // Ends the holds of a client whose own queue is above its threshold, and exempts it from new
    // ones for the duration `valid`.
    void backlogged(Client& client, LoopTime valid);
    // Sends the held answers that are due. Runs at the end of each loop iteration.
    void release_due() {
        if (!held_.empty()) release();
    }

  private:
    struct Held {
        LoopTime due{0};
        uint32_t slot = 0;
        uint32_t generation = 0;
        uint32_t ticket = 0;
        bool all = false;  // whether to release all of the client's answers, not only `ticket`
        bool operator>(const Held& other) const { return due > other.due; }
    };

    [[nodiscard]] bool start_hold(Client& client, uint32_t ticket, LoopTime asked);
    void release();

    LoopContext& loop_;
    std::priority_queue<Held, std::vector<Held>, std::greater<>> held_;
};

}  // namespace quorate::broker
