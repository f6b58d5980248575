#include "proto/base/limit_log.h"

#include "proto/base/hash.h"

namespace quorate {

LimitEvent discard_event(std::string_view client, std::string_view reason, uint64_t count) {
    return {{"messages_discarded", "messages were discarded before their delivery"},
            client,
            reason,
            count,
            {},
            true};
}

void LimitLog::note(std::chrono::milliseconds now, const LimitEvent& event) {
    tick(now);
    const uint64_t cause = hash64(event.message.text.view()) * 31 + hash64(event.option);
    uint64_t key = cause * 31 + hash64(event.client);
    const bool shared =
        event.routine || (episodes_.size() >= kEpisodesMax && !episodes_.contains(key));
    if (shared) key = cause;
    if (const auto open = episodes_.find(key); open != episodes_.end()) {
        open->second.unreported += event.count;
        return;
    }
    episodes_.emplace(key, Episode{event.message, std::string(shared ? "(several)" : event.client),
                                   std::string(event.option), now, event.routine});
    oldest_first_.push_back(key);
    if (event.routine) {
        return log_.info(
            event.message,
            {{"client", event.client}, {"reason", event.option}, {"count", event.count}});
    }
    if (event.detail.empty()) {
        return log_.warn(
            event.message,
            {{"client", event.client}, {"option", event.option}, {"count", event.count}});
    }
    log_.warn(event.message, {{"client", event.client},
                              {"option", event.option},
                              {"count", event.count},
                              {"detail", event.detail}});
}

void LimitLog::tick(std::chrono::milliseconds now) {
    while (!oldest_first_.empty()) {
        const auto oldest = episodes_.find(oldest_first_.front());
        const Episode& episode = oldest->second;
        if (now - episode.began < kEpisode) return;
        if (episode.unreported != 0 && episode.routine) {
            log_.info(episode.message, {{"client", episode.client},
                                        {"reason", episode.option},
                                        {"count", episode.unreported},
                                        {"period_s", kEpisode.count() / 1000}});
        } else if (episode.unreported != 0) {
            log_.warn(episode.message, {{"client", episode.client},
                                        {"option", episode.option},
                                        {"count", episode.unreported},
                                        {"period_s", kEpisode.count() / 1000}});
        }
        episodes_.erase(oldest);
        oldest_first_.pop_front();
    }
}

}  // namespace quorate
