// The ACL file of mosquitto-go-auth's back end `files`. It looks like mosquitto's, and means
// something else:
//
// - Lines before the first `user` are for every user, and take %u and %c as patterns do.
// - Any `deny` comes before any line that allows, and another back end may overrule it.
// - A subscription needs a line that covers it; `subscribe` allows that, but no message.
// - Anonymous clients may do nothing.
//
// Thread: any; a pure function. Errors and bounds: as in rules_text.h.
#pragma once

#include <functional>
#include <string_view>

#include "broker/access/rules_text.h"

namespace quorate::broker {

// The lines of a user for whom `is_listed` says no are skipped.
[[nodiscard]] Result<AccessRules> parse_go_auth_rules(
    const AccessText& from, const std::function<bool(std::string_view user)>& is_listed);

}  // namespace quorate::broker
