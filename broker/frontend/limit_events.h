// Which option stands behind what a limit did to a client, for FrontEnd::log_limit().
//
// A client is named by its id, or by its address while it has none.
//
// Thread: the client's loop. Errors: none.
#pragma once

#include <string_view>

#include "broker/mqtt/host.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"

namespace quorate::broker {

class Client;
class FrontEnd;

void log_limit_on(FrontEnd& front_end, Client& client, LogText message, std::string_view option);

// The connection ends for `cause`. False, and nothing is logged, when no option decided that.
[[nodiscard]] bool log_limit_end(FrontEnd& front_end, Client& client, const CloseCause& cause);
// The same for Connection::close_detail().
[[nodiscard]] bool log_limit_end(FrontEnd& front_end, Client& client, std::string_view detail);
// A PUBLISH waits for a rate or for memory. `ends`: a client above its own rate is disconnected.
void log_throttled(FrontEnd& front_end, Client& client, LimitLabel limit, bool ends);
// A PUBLISH is refused because no quorum answered.
void log_unanswered(FrontEnd& front_end, Client& client);
// A filter of a SUBSCRIBE is refused for its form.
void log_filter_refused(FrontEnd& front_end, Client& client, std::string_view filter);
// A new session is refused with 0x97.
void log_session_refused(FrontEnd& front_end, Client& client);

}  // namespace quorate::broker
