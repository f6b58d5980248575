#include "broker/inspect/offline_queues.h"

#include <algorithm>
#include <functional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/config/units.h"
#include "broker/frontend/internal_client.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kSessionsPerPage = 256;
constexpr std::chrono::milliseconds kScanIntervalMax{30'000};
constexpr std::chrono::hours kWarnAgainAfter{1};
constexpr std::chrono::minutes kWarnOfGrowthAfter{1};
constexpr std::size_t kClientIdShownMax = 200;  // all of the largest fit into one value of a line

bool may_have_offline_queues(const cluster::ShardCounts& counts,
                             std::chrono::milliseconds offline_min) {
    const std::chrono::seconds oldest(static_cast<int64_t>(counts.oldest_offline_s));
    return oldest >= offline_min && (counts.queued_messages >= OfflineQueues::kMessagesMin ||
                                     counts.queued_bytes >= OfflineQueues::kBytesMin);
}

}  // namespace

void OfflineQueues::consider(const cluster::SessionView& session, ClusterTime now,
                             std::chrono::milliseconds offline_min) {
    if (session.connection || session.subscriptions == 0) return;
    if (session.queued < kMessagesMin && session.queued_bytes < kBytesMin) return;
    // A sleeping MQTT-SN client has said when it returns, and connectors have their own problems.
    if (session.sleep_until && *session.sleep_until > now) return;
    if (session.client_id.starts_with(kInternalClientPrefix)) return;
    const std::chrono::seconds absence = cluster::time_away(session, now);
    if (absence < offline_min) return;
    shortest_absence = sessions == 0 ? absence : std::min(shortest_absence, absence);
    ++sessions;
    messages += session.queued;
    bytes += session.queued_bytes;
    const auto place =
        std::ranges::upper_bound(largest, session.queued_bytes, std::greater(), &Session::bytes);
    largest.insert(place, {session.client_id, session.queued, session.queued_bytes});
    if (largest.size() > kLargestMax) largest.pop_back();
}

std::string OfflineQueues::away_for() const {
    using Unit = std::chrono::seconds;
    for (const Unit unit : {Unit(86'400), Unit(3600), Unit(60)}) {
        if (shortest_absence >= unit) return duration_text(shortest_absence / unit * unit);
    }
    return duration_text(shortest_absence);
}

void OfflineQueueWarning::note(const OfflineQueues& found, std::chrono::nanoseconds now) {
    if (found.sessions == 0) return;
    const bool doubled = found.sessions >= 2 * warned_of_;
    if (warned_at_ && now - *warned_at_ < (doubled ? kWarnOfGrowthAfter : kWarnAgainAfter)) return;
    warned_at_ = now;
    warned_of_ = found.sessions;
    std::vector<std::string> largest;
    largest.reserve(found.largest.size());
    for (const OfflineQueues::Session& each : found.largest) {
        largest.push_back(fmt::format("{} ({} messages)",
                                      each.client_id.substr(0, kClientIdShownMax), each.messages));
    }
    log_.warn({"offline_sessions_queueing",
               "sessions have been offline for long and keep queueing messages; delete those that "
               "will not return, or set mqtt.session_expiry_max"},
              {{"sessions", found.sessions},
               {"messages", found.messages},
               {"bytes", found.bytes},
               {"largest", fmt::to_string(fmt::join(largest, ", "))},
               {"command",
                fmt::format("quoratectl session delete --away-for {} --dry-run", found.away_for())},
               {"option", "mqtt.offline_queue_warning"}});
}

void OfflineQueueWatch::supervise(const cluster::Cluster& cluster, std::chrono::nanoseconds now,
                                  std::chrono::milliseconds offline_min) {
    const bool possible = may_have_offline_queues(cluster.counts().shards, offline_min);
    {
        const std::lock_guard lock(mutex_);
        if (!possible) latest_ = {};
        warning_.note(latest_, now);
        if (!possible || scanning_ || now - scanned_at_ < std::min(offline_min, kScanIntervalMax))
            return;
        scanning_ = true;
    }
    scanned_at_ = now;
    scan_ = {&cluster, offline_min, 0, SessionId(), {}};
    post_page();
}

OfflineQueues OfflineQueueWatch::latest() const {
    const std::lock_guard lock(mutex_);
    return latest_;
}

void OfflineQueueWatch::post_page() {
    const bool complete = scan_.shard == scan_.cluster->layout().shards;
    const auto read = [this](const cluster::ShardRunner& shard) { read_page(shard); };
    if (!complete && scan_.cluster->look().post_to_shard(ShardId(scan_.shard), read)) return;
    const std::lock_guard lock(mutex_);
    if (complete) latest_ = std::move(scan_.found);
    scanning_ = false;
}

void OfflineQueueWatch::read_page(const cluster::ShardRunner& shard) {
    constexpr auto kWanted = cluster::ShardState::Keeping::Backlog;
    std::vector<SessionId> page;
    if (shard.serving())
        page = shard.state().sessions_keeping(kWanted, scan_.after, kSessionsPerPage);
    for (const SessionId id : page)
        scan_.found.consider(shard.state().session(id).value(), shard.time(), scan_.offline_min);
    const bool more = page.size() == kSessionsPerPage;
    scan_.after = more ? page.back() : SessionId();
    if (!more) ++scan_.shard;
    post_page();
}

}  // namespace quorate::broker
