// Topics that mean something to other brokers, and are ordinary topics here.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <array>
#include <string_view>

#include "proto/mqtt/topic.h"

namespace quorate::mqtt {

struct ForeignTopic {
    std::string_view prefix;
    std::string_view advice;
};

inline constexpr std::string_view kUseClientEvents = "set events.clients, and use $events/client/+";
inline constexpr std::string_view kUseNoticeEvents =
    "set events.notices, and use $events/subscription/+";

inline constexpr auto kForeignTopics = std::to_array<ForeignTopic>({
    {"$delayed/", "the message reaches its topic later only with mqtt.delayed_publish: true"},
    {"$exclusive/",
     "exclusive subscriptions are not supported; $share/NAME/FILTER gives each message to one "
     "member"},
    {"$q/", "declare a queue with this filter and --emqx, or subscribe to $share/NAME/FILTER"},
    {"$oshare/",
     "use $share/NAME/FILTER; shared.strategy: hash_clientid keeps each publisher's order"},
    {"$SharedSubscription/", "use $share/NAME/FILTER"},
    {"$local/", "every subscription gets the messages of all nodes; leave the prefix out"},
    {"$noexport/", "every subscription is part of the cluster; leave the prefix out"},
    {"$stream/", "a history keeps messages for later reading; see quoratectl history"},
    {"$SYS/brokers/", kUseClientEvents},
    {"$events/client_", kUseClientEvents},
    {"$events/client/connected", kUseClientEvents},
    {"$events/client/disconnected", kUseClientEvents},
    {"$aws/events/presence/", kUseClientEvents},
    {"$events/session", kUseNoticeEvents},
    {"$aws/events/subscriptions/", kUseNoticeEvents},
    {"$events/message", "there are no events about messages; use quoratectl trace"},
    {"$events/delivery_", "there are no events about messages; use quoratectl trace"},
    {"$CONTROL/", "there are no control topics; use quoratectl user and quoratectl acl"},
});

// Of a topic or a filter. Null: it is none of them.
[[nodiscard]] inline const ForeignTopic* find_foreign_topic(std::string_view topic) {
    // $SYS/brokers/NODE/clients/connected is ours; EMQX's events have a client ID before the last
    // level.
    const bool of_clients = topic.ends_with("/clients/#") ||
                            (topic.find("/clients/") != topic.npos && level_count(topic) > 5);
    if (topic.starts_with("$SYS/") && !of_clients) return nullptr;
    for (const ForeignTopic& each : kForeignTopics) {
        if (topic.starts_with(each.prefix)) return &each;
    }
    return nullptr;
}

}  // namespace quorate::mqtt
