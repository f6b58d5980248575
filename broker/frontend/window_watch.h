// Calls Channel::watch_window() at each tick for the clients whose window is full or has grown,
// because channels have no timer of their own for that.
//
// Thread: the event loop's. Owner: the front-end. Errors: none. Memory: one entry per such client.
#pragma once

#include <utility>
#include <vector>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class WindowWatch {
  public:
    explicit WindowWatch(LoopContext& loop) : loop_(loop) {}

    void add(const Client& client) { watched_.emplace_back(client.key(), loop_.now); }

    void tick() {
        for (auto& [key, since] : std::exchange(watched_, {})) {
            Client* client = loop_.find(key);
            if (client == nullptr) continue;
            if (client->channel().watch_window(loop_.now, since)) {
                watched_.emplace_back(key, since);
            } else if (client->lifecycle.closed) {
                loop_.after_event(*client);
            }
        }
    }

  private:
    LoopContext& loop_;
    std::vector<std::pair<ClientKey, LoopTime>> watched_;
};

}  // namespace quorate::broker
