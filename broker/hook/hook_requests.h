// What an HTTP endpoint is sent, in Quorate's format, in EMQX's or in mosquitto-go-auth's.
//
// What a client says of itself is hostile input: it is escaped for its place, and where it cannot
// be, there is no request.
//
// Thread: any; pure functions. Errors: the checks say what was expected, and quote no value of a
// header. Spec: docs/auth-hook.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/hook/auth_hook.h"
#include "broker/hook/http_message.h"
#include "proto/base/result.h"

namespace quorate::broker {

inline constexpr std::size_t kHookHeadersBytesMax = std::size_t{64} << 10U;

enum class HookCall : uint8_t { Login, Acl };

// Of the places in its URL.
[[nodiscard]] Status check_hook_url(const HookEndpoint& endpoint, HookCall call = HookCall::Login);
[[nodiscard]] Status check_hook_body(const HookEndpoint& endpoint, HookCall call = HookCall::Login);
// The lines of HookEndpoint::headers, each "Name: value". `file` is for messages.
[[nodiscard]] Result<std::vector<std::string>> parse_hook_headers(std::string_view text,
                                                                  std::string_view file,
                                                                  HookFormat format);

// These require an endpoint that has passed the checks. Nothing: the format cannot say this of the
// client, which is refused.
[[nodiscard]] std::optional<HookRequest> login_request(const HookEndpoint& endpoint,
                                                       const std::vector<std::string>& headers,
                                                       const HookClient& client);
[[nodiscard]] std::optional<HookRequest> superuser_request(const HookEndpoint& endpoint,
                                                           const std::vector<std::string>& headers,
                                                           const HookAclQuestion& question);
[[nodiscard]] std::optional<HookRequest> acl_request(const HookEndpoint& endpoint,
                                                     const std::vector<std::string>& headers,
                                                     const HookAclQuestion& question);

}  // namespace quorate::broker
