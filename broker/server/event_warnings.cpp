#include "broker/server/event_warnings.h"

#include <utility>

#include "broker/access/access_rules.h"
#include "cluster/meta/features.h"

namespace quorate::broker {
namespace {

// The level of a new or just upgraded cluster rises a moment after its start.
constexpr std::chrono::seconds kLevelSettles{3};

const ListenerConfig* listener_without_acl(const Config& config, const AccessRules* rules) {
    for (std::size_t i = 0; i < config.listeners.size(); ++i) {
        const ListenerConfig& listener = config.listeners[i];
        if (listener.url.http() || listener.url.grpc()) continue;  // nobody subscribes there
        if (rules == nullptr || rules->of_listener(i) == nullptr) return &listener;
    }
    return nullptr;
}

}  // namespace

void EventWarnings::supervise(const cluster::Cluster& cluster, const AccessRules* rules) {
    if (!node_.config.events.any()) {
        level_told_ = rules_told_ = false;
        return;
    }
    watch_level(cluster);
    watch_rules(rules);
}

void EventWarnings::watch_level(const cluster::Cluster& cluster) {
    if (level_reached_ || level_told_) return;
    const auto summary = cluster.summary();
    if (!summary.ok()) return;
    level_reached_ = cluster::allows(summary->feature_level, cluster::Feature::ClientEvents);
    const auto now = node_.clock.now();
    if (!level_low_since_) level_low_since_ = now;
    if (level_reached_ || now - *level_low_since_ < kLevelSettles) return;
    level_told_ = true;
    node_.log.warn({"client_events_unavailable",
                    "client events start when all nodes are upgraded; check cluster.feature_level"},
                   {{"feature_level", summary->feature_level},
                    {"needed", static_cast<uint32_t>(cluster::Feature::ClientEvents)}});
}

void EventWarnings::watch_rules(const AccessRules* rules) {
    const ListenerConfig* const open = listener_without_acl(node_.config, rules);
    if (std::exchange(rules_told_, open != nullptr) || open == nullptr) return;
    node_.log.warn({"client_events_unprotected",
                    "without ACL rules every client can read addresses and user names below "
                    "$events/"},
                   {{"listener", open->url.text()}});
}

}  // namespace quorate::broker
