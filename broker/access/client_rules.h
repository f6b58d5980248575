// The rights in a token or in an answer of the auth hook, as ACL rules. They are either lists of
// filters by action, or an ordered list of rules as EMQX writes them.
//
// Thread: any; pure functions. Errors: InvalidArgument, quoting nothing; LimitExceeded for a token
// with more than 256 topics in a list.
#pragma once

#include <memory>

#include <nlohmann/json_fwd.hpp>

#include "broker/access/access_rules.h"
#include "proto/base/result.h"

namespace quorate::broker {

enum class RightsSource : uint8_t {
    Hook,      // its lists are publish and subscribe
    Token,     // also pub, sub and all; other members are ignored
    EmqxHook,  // lists, and rules that end by denying everything, are exclusive
};

[[nodiscard]] Result<std::shared_ptr<const ClientRules>> read_client_rules(
    const nlohmann::json& rights, RightsSource source);
[[nodiscard]] std::shared_ptr<const ClientRules> superuser_rules();

}  // namespace quorate::broker
