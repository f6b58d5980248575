// Questions about the rights that came with a login.
#pragma once

#include <memory>
#include <string>

#include "broker/access/access_rules.h"

namespace quorate::broker::rights {

inline AccessRule allow(AccessKinds kinds, std::string_view filter) {
    AccessRule rule;
    rule.allow = rule.of_client = true;
    rule.kinds = kinds;
    rule.topics.push_back(TopicPattern::parse(filter, TopicPattern::Places::None).value());
    return rule;
}

inline Principal holder(const ClientRules& rules, std::string_view client_id = "c1") {
    Principal who;
    who.username = "bob";
    who.client_id = client_id;
    who.access = &rules;
    return who;
}

inline bool writes(const ClientRules& rules, std::string_view topic,
                   AccessKinds kinds = kAllPublish) {
    return AccessRules().decide(holder(rules), topic, kinds).allowed;
}

inline bool subscribes(const ClientRules& rules, std::string_view filter,
                       std::string_view client_id = "c1") {
    return AccessRules()
        .decide_subscription(holder(rules, client_id), filter,
                             subscribe_kind(mqtt::QoS::AtLeastOnce, false))
        .allowed;
}

}  // namespace quorate::broker::rights
