// A session as a row of the service quorate.v1.Clients. Pure. Thread: any.
#pragma once

#include <string>
#include <string_view>

#include "cluster/runtime/node_look.h"

namespace quorate::v1 {
class Client;
}

namespace quorate::broker {

// As UTF-8 of bounded length: a certificate or token may name a user with any bytes.
[[nodiscard]] std::string shown_user(std::string_view user);
// Without subscriptions. `node` is the one that it is connected to.
void set_session_fields(const cluster::SessionLook& look, v1::Client& out);

}  // namespace quorate::broker
