#include "tests/sim/whole/scale/crowd.h"

#include <algorithm>

namespace quorate::sim::whole {

Guest& Crowd::add(const std::string& client_id, uint32_t node, uint32_t session_expiry_s) {
    Guest& guest = guests_.emplace_back(fleet_.stage(), fleet_.lines(), client_id);
    guest.connect(node, session_expiry_s);
    return guest;
}

void Crowd::play(uint32_t acts, Micros span, const Act& act) {
    for (uint32_t i = 0; i < acts; ++i) {
        const auto number = static_cast<uint32_t>(i % guests_.size());
        act(guests_[number], number);
        if (span > 0) fleet_.pass(span / acts);
    }
}

void Crowd::settle(const char* what) {
    fleet_.pass_until(what, [this] { return std::ranges::all_of(guests_, &Guest::idle); });
}

void Crowd::leave() {
    for (Guest& guest : guests_)
        guest.leave();
    settle("DISCONNECT");
    guests_.clear();
}

std::size_t Crowd::delivered() const {
    std::size_t count = 0;
    for (const Guest& guest : guests_)
        count += guest.heard().size();
    return count;
}

}  // namespace quorate::sim::whole
