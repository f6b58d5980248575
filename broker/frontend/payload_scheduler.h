// Durable sessions take turns when their outputs hold too many different large payloads.
//
// A payload that the loop already holds costs nothing and is always admitted. Any other is declined
// while the node's budget is used up: it stays in its queue, and its session joins a waiting line.
//
// Thread: the event loop's. Owner: the front-end. Errors: none.
// Bounded: a client is in the line at most once.
#pragma once

#include <cstdint>
#include <deque>
#include <string_view>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class PayloadScheduler {
  public:
    PayloadScheduler(LoopContext& loop, MemoryQueues& memory) : loop_(loop), memory_(memory) {}

    // Returns false if the payload must wait; Client::window_open() is then called when the
    // client's turn comes. `owner` is the block that contains the payload, or null.
    [[nodiscard]] bool admit(Client& client, std::string_view payload, const SharedBytes* owner);
    // Resumes as many waiting clients as the budget has room for. Runs ten times a second.
    void tick();

  private:
    struct Waiting {
        ClientKey client;
        uint64_t bytes = 0;
    };

    LoopContext& loop_;
    MemoryQueues& memory_;
    std::deque<Waiting> line_;
};

}  // namespace quorate::broker
