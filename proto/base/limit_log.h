// Logs that a limit dropped, refused, paced or disconnected a client, once per episode.
//
// The first event of a client and message is logged at once. Further ones are counted and reported
// in one line when the episode ends, a minute later. Beyond kEpisodesMax open episodes, other
// clients share one episode per message, so a fleet that hits one limit cannot flood the log.
//
// Thread: its owner's. Time is an argument, in milliseconds from any origin. Errors: none.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>

#include "proto/base/log.h"

namespace quorate {

struct LimitEvent {
    LogMessage message;
    std::string_view client;  // client id; the name of a shared group; an address before CONNECT
    std::string_view option;  // the option that decided, such as "mqtt.max_queued_messages"
    uint64_t count = 1;
    std::string_view detail{};  // of this event; logged only if it begins an episode
    bool routine = false;       // see discard_event()
};

// Messages ended for a `reason` that is no limit, such as expiry. That is routine, so it is logged
// at level info, and all clients share an episode.
[[nodiscard]] LimitEvent discard_event(std::string_view client, std::string_view reason,
                                       uint64_t count);

class LimitLog {
  public:
    static constexpr std::chrono::milliseconds kEpisode{60'000};
    static constexpr std::size_t kEpisodesMax = 256;

    explicit LimitLog(const Log& log) : log_(log) {}

    void note(std::chrono::milliseconds now, const LimitEvent& event);
    // Reports the episodes that have ended. Call it about once a second.
    void tick(std::chrono::milliseconds now);
    [[nodiscard]] bool idle() const { return oldest_first_.empty(); }

  private:
    struct Episode {
        LogMessage message;
        std::string client;
        std::string option;
        std::chrono::milliseconds began;
        bool routine = false;
        uint64_t unreported = 0;
    };

    Log log_;
    std::unordered_map<uint64_t, Episode> episodes_;
    std::deque<uint64_t> oldest_first_;
};

}  // namespace quorate
