// Writes the lines of `log.connections` and `log.subscriptions` to the log and to the log topics.
//
// Thread: the event loop's. Owner: the front-end. Errors: none; see Logger::record() for what is
// dropped. Bounded: one small entry for each connection that waits for its session.
#pragma once

#include <cstdint>
#include <span>
#include <unordered_map>

#include "broker/frontend/client_event_recorder.h"
#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class ConnectionLog {
  public:
    explicit ConnectionLog(LoopContext& loop) : loop_(loop) {}

    void attaching(const Client& client, const AttachRequest& request);
    void connected(const Client& client);
    void closed(const Client& client, const ConnectionEnd& end);
    void filters_answered(const Client& client, bool subscribe,
                          std::span<const SubscribeEntry> entries,
                          std::span<const mqtt::ReasonCode> codes);

  private:
    // Holds the fields of CONNECT that the log line needs and the channel does not keep.
    struct Settings {
        uint16_t keep_alive_seconds = 0;
        bool clean_start = true;
    };

    [[nodiscard]] bool wanted(const Client& client) const {
        return loop_.options.log_connections && client.policy().has_history;
    }
    [[nodiscard]] Settings take_settings(const Client& client);

    LoopContext& loop_;
    std::unordered_map<uint32_t, Settings> settings_;  // by slot
};

}  // namespace quorate::broker
