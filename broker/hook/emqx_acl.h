// The `acl` of an EMQX authentication response, as the rights of a client.
//
// EMQX's rules are an ordered list that allows and denies. Rights are two sets of filters, so a
// list is honoured if it only allows, or if it allows and then denies everything else.
//
// Thread: any; a pure function. Errors: Unavailable, with what cannot be honoured.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "broker/hook/hook_replies.h"

namespace quorate::broker {

[[nodiscard]] Result<TokenAccess> read_emqx_acl(const nlohmann::json& acl,
                                                const LoginContext& context);

}  // namespace quorate::broker
