// Determines why a connection has ended, for its `disconnected` event and for the connection log.
//
// Thread: the event loop's. Errors: none.
#pragma once

#include <string_view>

#include "broker/frontend/client.h"
#include "broker/net/connection.h"

namespace quorate::broker {

// Returns the cause for Client::note_end(). Use it before the channel learns of the closed socket.
[[nodiscard]] cluster::DisconnectCause cause_of_socket_end(EndCause cause);

// Returns the final cause when the channel ends. The client's own DISCONNECT takes precedence over
// what Client::note_end() has recorded, and that takes precedence over `cause`.
[[nodiscard]] cluster::DisconnectCause cause_of_end(const Client& client, const CloseCause& cause,
                                                    DetachHow how);

// Returns the name of the cause as a static text. Requires: ChannelHost::close() has been called.
[[nodiscard]] std::string_view end_reason_text(const Client& client);

}  // namespace quorate::broker
