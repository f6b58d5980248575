#include "cluster/worker/leader/client_announcer.h"

#include <chrono>
#include <utility>

#include "cluster/sessions/outbox.h"
#include "proto/base/limit_log.h"

namespace quorate::cluster {

void ClientAnnouncer::start(const ShardState& state) {
    after_ = SessionId();
    proposed_ = false;
    skipped_logged_ = state.counters().events_skipped;
    quiet_until_ = ClusterTime();
}

std::optional<AnnounceClients> ClientAnnouncer::next(const ShardState& state) {
    const bool from_first = after_ == SessionId();
    AnnounceClients found = state.unannounced(after_);
    // The search went from the middle to the end and found nothing, so it wraps around.
    if (found.sessions.empty() && !from_first && after_ == SessionId())
        found = state.unannounced(after_);
    if (found.sessions.empty()) return std::nullopt;
    proposed_ = true;
    return found;
}

void ClientAnnouncer::log_skipped(const ShardState& state) {
    const uint64_t skipped = state.counters().events_skipped;
    if (skipped == skipped_logged_ || state.now() < quiet_until_) return;
    const auto quiet_ms = static_cast<uint64_t>(LimitLog::kEpisode / std::chrono::milliseconds(1));
    quiet_until_ = ClusterTime(state.now().value() + quiet_ms);
    log_.warn({"client_events_skipped",
               "client events skipped: too many wait to be published; clients that stay connected "
               "are announced later"},
              {{"shard", shard_.value()},
               {"count", skipped - std::exchange(skipped_logged_, skipped)},
               {"pending", state.outbox().events()}});
}

}  // namespace quorate::cluster
