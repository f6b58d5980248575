// Clients of a fleet that come and go together.
//
// *Thread*: one. *Owner*: a survey; the fleet outlives it. *Errors*: as the fleet's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>

#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/scale/fleet.h"

namespace quorate::sim::whole {

class Crowd {
  public:
    using Act = std::function<void(Guest& guest, uint32_t number)>;

    explicit Crowd(Fleet& fleet) : fleet_(fleet) {}

    Guest& add(const std::string& client_id, uint32_t node, uint32_t session_expiry_s);
    // The clients take turns, at even intervals.
    void play(uint32_t acts, Micros span, const Act& act);
    // Until all that they have asked for is answered.
    void settle(const char* what);
    // They disconnect, and are forgotten.
    void leave();
    // The same without DISCONNECT, and without time passing.
    void vanish() { guests_.clear(); }

    [[nodiscard]] Guest& front() { return guests_.front(); }
    [[nodiscard]] std::size_t delivered() const;

  private:
    Fleet& fleet_;
    std::deque<Guest> guests_;
};

}  // namespace quorate::sim::whole
