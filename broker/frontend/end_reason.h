// Why a connection has ended, in the words of its `disconnected` event and of the connection log.
//
// Thread: the loop's. Errors: none.
#pragma once

#include <string_view>

#include "broker/frontend/client.h"
#include "broker/net/connection.h"

namespace quorate::broker {

// For Client::note_end(), before the channel hears that the socket is closed.
[[nodiscard]] cluster::DisconnectCause cause_of_socket_end(EndCause cause);

// When the channel ends. A DISCONNECT of the client outranks what Client::note_end() was told,
// which outranks `cause`.
[[nodiscard]] cluster::DisconnectCause cause_of_end(const Client& client, const CloseCause& cause,
                                                    DetachHow how);

// Static. Valid from ChannelHost::close() on.
[[nodiscard]] std::string_view end_reason_text(const Client& client);

}  // namespace quorate::broker
