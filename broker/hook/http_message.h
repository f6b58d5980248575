// A request to the auth hook's HTTP endpoint, and its response.
//
// Thread: any; values.
#pragma once

#include <string>
#include <vector>

#include "broker/auth/secret.h"

namespace quorate::broker {

// A template may put the password into any part.
struct HookRequest {
    std::string method;
    SecretText url;
    std::vector<SecretText> headers;  // "Name: value"
    SecretText body;                  // empty: none
};

struct HookReply {
    long status = 0;
    std::string content_type{};
    std::string body{};
};

}  // namespace quorate::broker
