// Decides whether the owner of an offline session can still come back for it.
//
// A session belongs to the user who created it, or to nobody if that client was anonymous. Another
// user gets a new session in its place only if the owner is gone: no authentication method of any
// node can log the owner in any more.
//
// Pure. Thread: any. Errors: none. Spec: G9; docs/authentication.md, "Session ownership".
#pragma once

#include <string_view>

#include "broker/admin_types/owner_state.h"

namespace quorate::broker {

struct FrontEndOptions;

// Returns true if a listener of this node could admit the user. An empty `user` means anonymous.
[[nodiscard]] bool can_log_in(const FrontEndOptions& options, std::string_view user);

// Returns a text that says why a client is refused this owner's offline session, and what to do.
[[nodiscard]] const char* owner_refusal(std::string_view owner, OwnerState state);

}  // namespace quorate::broker
