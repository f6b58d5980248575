// Writes what happens to the connections of one loop into the node's ClientHistory. Connectors and
// publishers without a session are left out.
//
// Thread: the loop's. Owner: the front-end. Bounded: one small entry for each connection that
// waits for its authentication.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>

#include "broker/frontend/client.h"
#include "broker/frontend/client_history.h"
#include "broker/net/connection.h"

namespace quorate::broker {

class ClientEventRecorder {
  public:
    explicit ClientEventRecorder(ClientHistory& history) : history_(history) {}

    // A channel has no client ID before it is accepted, so a refusal needs the one of its CONNECT.
    void not_yet_accepted(const Client& client, const AuthenticateRequest& request);
    void connected(const Client& client);
    // Comes just before closed(), whose cause does not say how a socket ended.
    void socket_ended(const Client& client, EndCause cause);
    void closed(const Client& client, CloseCause cause);

  private:
    struct Claim {
        uint64_t key = 0;  // of the client ID
        std::string user;
    };

    ClientHistory& history_;
    std::unordered_map<uint32_t, Claim> claims_;  // by slot
    ClientKey ended_;                             // whose socket has ended last
    EndCause ended_by_ = EndCause::Server;
};

}  // namespace quorate::broker
