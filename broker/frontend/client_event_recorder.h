// Writes what happens to the connections of one loop into the node's ClientHistory. Connectors and
// publishers without a session are left out.
//
// Thread: the loop's. Owner: the front-end. Bounded: one small entry for each connection that
// waits for its authentication.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "broker/frontend/client.h"
#include "broker/frontend/client_history.h"
#include "broker/net/connection.h"

namespace quorate::broker {

// Who has gone and why. Client ID and user are as claimed if the client was not accepted.
struct ConnectionEnd {
    std::string_view client_id;
    std::string_view user;
    CloseCause cause;
};

class ClientEventRecorder {
  public:
    explicit ClientEventRecorder(ClientHistory& history) : history_(history) {}

    // A channel has no client ID before it is accepted, so a refusal needs the one of its CONNECT.
    void not_yet_accepted(const Client& client, const AuthenticateRequest& request);
    void connected(const Client& client);
    // Comes just before closed(), whose cause does not say how a socket ended.
    void socket_ended(const Client& client, EndCause cause);
    // Valid until closed().
    [[nodiscard]] ConnectionEnd end_of(const Client& client, CloseCause cause) const;
    void closed(const Client& client, CloseCause cause);

  private:
    struct Claim {
        std::optional<uint64_t> key;  // of the client ID, if there is one
        std::string client_id;        // cut, as is the next
        std::string user;
    };

    ClientHistory& history_;
    std::unordered_map<uint32_t, Claim> claims_;  // by slot
    ClientKey ended_;                             // whose socket has ended last
    EndCause ended_by_ = EndCause::Server;
};

}  // namespace quorate::broker
