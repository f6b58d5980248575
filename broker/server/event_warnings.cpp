#include "broker/server/event_warnings.h"

#include <utility>

#include "broker/access/access_rules.h"

namespace quorate::broker {
namespace {

const ListenerConfig* listener_without_acl(const Config& config, const AccessRules* rules) {
    for (std::size_t i = 0; i < config.listeners.size(); ++i) {
        const ListenerConfig& listener = config.listeners[i];
        if (listener.url.http() || listener.url.grpc()) continue;  // nobody subscribes there
        if (rules == nullptr || rules->of_listener(i) == nullptr) return &listener;
    }
    return nullptr;
}

}  // namespace

void EventWarnings::supervise(const AccessRules* rules) {
    const ListenerConfig* const open =
        node_.config.events.any() ? listener_without_acl(node_.config, rules) : nullptr;
    if (std::exchange(told_, open != nullptr) || open == nullptr) return;
    node_.log.warn({"client_events_unprotected",
                    "without ACL rules every client can read addresses and user names below "
                    "$events/"},
                   {{"listener", open->url.text()}});
}

}  // namespace quorate::broker
