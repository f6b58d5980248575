// The options below auth.hook as the hook takes them, and what is wrong with those for HTTP.
// Thread: any.
#pragma once

#include <vector>

#include "broker/config/checks.h"
#include "broker/config/config.h"
#include "broker/hook/auth_hook.h"

namespace quorate::broker {

// Without HookEndpoint::headers.
[[nodiscard]] HookOptions hook_options(const HookConfig& hook);

// Adds what is wrong to `problems`, and returns the text of auth.hook.headers_file.
[[nodiscard]] std::string check_http_hook(const HookConfig& hook,
                                          std::vector<ConfigProblem>& problems);

}  // namespace quorate::broker
