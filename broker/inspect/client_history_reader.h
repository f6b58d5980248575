// This node's events of one client, for administrators. Thread: any. Errors: none.
#pragma once

#include <string>

#include "broker/frontend/front_end_options.h"

namespace quorate::v1 {
class ClientHistoryReply;
}

namespace quorate::broker {

// The newest first, without `node`.
void add_client_events(const ClientHistory& history, const std::string& client_id,
                       v1::ClientHistoryReply& out);

}  // namespace quorate::broker
