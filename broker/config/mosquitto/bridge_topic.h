// The directive `topic` of a bridge. Pure.
#pragma once

#include <string>
#include <string_view>

#include "proto/base/result.h"

namespace quorate::broker::mosquitto_conf {

// Its rules as YAML flow maps; empty for a direction that it does not have.
struct TopicRules {
    std::string out;
    std::string in;
};

// From `pattern [[[out | in | both] qos] local-prefix remote-prefix]`.
[[nodiscard]] Result<TopicRules> topic_rules(std::string_view text);

}  // namespace quorate::broker::mosquitto_conf
