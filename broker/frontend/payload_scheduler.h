// Durable sessions take turns when their outputs hold too many different large payloads.
//
// A payload that the loop holds already costs nothing and always passes. Another one is declined
// while the node's budget is used up: it stays in its queue, and its session joins a line.
//
// Thread: the loop's. Owner: the front-end. Errors: none. Bounded: a client is in the line once.
#pragma once

#include <cstdint>
#include <deque>
#include <string_view>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class PayloadScheduler {
  public:
    PayloadScheduler(LoopContext& loop, MemoryQueues& memory) : loop_(loop), memory_(memory) {}

    // `owner`: the block that the payload lies in, or null. After false the client's window opens
    // when it is its turn.
    [[nodiscard]] bool admit(Client& client, std::string_view payload, const SharedBytes* owner);
    // Ten times a second.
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
