// The common mistakes by which a topic filter fails to match a topic. Pure. Thread: any.
#pragma once

#include <string_view>

namespace quorate::broker {

// For people; empty if the filter is not close to matching.
// Requires: both are valid, the filter has no "$share/NAME/", and it does not match the topic.
[[nodiscard]] std::string_view near_miss(std::string_view filter, std::string_view topic);

}  // namespace quorate::broker
