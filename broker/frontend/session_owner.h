// Decides whether the owner of an offline session can still come back for it.
//
// A session belongs to the user who created it, or to nobody if that client was anonymous. Another
// user gets a new session in its place only if the owner is gone: no authentication method of any
// node can log the owner in to the session's tenant any more.
//
// Pure. Thread: any. Errors: none. Spec: G9; docs/authentication.md, "Session ownership".
#pragma once

#include <optional>
#include <string_view>

#include "broker/admin_types/owner_state.h"

namespace quorate::broker {

struct FrontEndOptions;

// Returns true if a listener of this node could admit the user. An empty `user` means anonymous.
// An empty `tenant` means outside all tenants, and without one it may be anywhere.
[[nodiscard]] bool can_log_in(const FrontEndOptions& options, std::string_view user,
                              std::optional<std::string_view> tenant);

// Returns a text that says why a client is refused this owner's offline session, and what to do.
[[nodiscard]] const char* owner_refusal(std::string_view owner, OwnerState state);

}  // namespace quorate::broker
