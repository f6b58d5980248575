#include "broker/frontend/payload_scheduler.h"

#include <algorithm>

namespace quorate::broker {

bool PayloadScheduler::admit(Client& client, std::string_view payload, const SharedBytes* owner) {
    // Stalled readers can hold the budget for limits.slow_reader_timeout. They must not stop the
    // ordinary messages of a client that has read everything.
    constexpr std::size_t kOrdinaryBytes = std::size_t{32} << 10U;
    PayloadTurn& turn = client.extras().payload_turn;
    const bool its_turn = line_.empty() || turn == PayloadTurn::Called;
    const bool passes = (its_turn && memory_.payload_room() > 0) ||
                        client.output_bytes() + payload.size() <= kOrdinaryBytes ||
                        loop_.channels.payloads.holds(payload, owner);
    if (passes) {
        if (turn == PayloadTurn::Called) turn = PayloadTurn::None;
        return true;
    }
    if (turn != PayloadTurn::Waits) line_.push_back({client.key(), payload.size()});
    turn = PayloadTurn::Waits;
    return false;
}

void PayloadScheduler::tick() {
    for (uint64_t room = memory_.payload_room(); room > 0 && !line_.empty(); line_.pop_front()) {
        Client* const client = loop_.find(line_.front().client);
        if (client == nullptr) continue;
        room -= std::min(room, line_.front().bytes);
        client->extras().payload_turn = PayloadTurn::Called;
        client->window_open();
    }
}

}  // namespace quorate::broker
