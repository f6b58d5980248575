// What the response of an HTTP endpoint means, in each of the formats.
//
// A response says yes, says no, or is an error: a redirect, a failure of the server, a body that
// does not fit the format, rights that cannot be honoured. An error is never taken for a no, since
// a no to a delivery can discard the message.
//
// Thread: any; pure functions. Errors: Unavailable, with a cause that quotes no value of the
// body, which may repeat the password. Spec: docs/auth-hook.md.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "broker/hook/auth_hook.h"
#include "broker/hook/http_message.h"
#include "proto/base/result.h"

namespace quorate::broker {

struct LoginContext {
    std::string username;              // as the client gave it
    std::chrono::milliseconds now{0};  // as Proof::ends_at
    std::chrono::seconds wall{0};      // since 1970
};

// Null: the client is refused.
[[nodiscard]] Result<std::unique_ptr<Proof>> read_login_reply(const HookEndpoint& endpoint,
                                                              const HookReply& reply,
                                                              const LoginContext& context);

// Refuses an answer in Quorate's format for a member that may have been meant as a limit.
[[nodiscard]] Error unused_member_error(std::string_view member, bool is_empty);

// To any request of mosquitto-go-auth's format.
[[nodiscard]] Result<bool> read_go_auth_reply(HookResponse mode, const HookReply& reply);

[[nodiscard]] Result<bool> read_acl_reply(const HookEndpoint& endpoint, const HookReply& reply);

}  // namespace quorate::broker
