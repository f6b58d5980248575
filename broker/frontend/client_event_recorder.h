// Records the events of one loop's connections in the node's ClientHistory. Connectors and
// publishers without a session are left out.
//
// Thread: the event loop's. Owner: the front-end. Bounded: one small entry for each connection that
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

// Says which client has left and why. If it was never accepted, the names are those it claimed.
struct ConnectionEnd {
    std::string_view client_id;
    std::string_view user;
    CloseCause cause;
};

class ClientEventRecorder {
  public:
    explicit ClientEventRecorder(ClientHistory& history) : history_(history) {}

    // Remembers the names in CONNECT for a refusal, since a channel has none until it is accepted.
    void not_yet_accepted(const Client& client, const AuthenticateRequest& request);
    void connected(const Client& client);
    // Must be called just before closed(), whose `cause` does not say how the socket ended.
    void socket_ended(const Client& client, EndCause cause);
    // The views in the result are valid until closed().
    [[nodiscard]] ConnectionEnd end_of(const Client& client, CloseCause cause) const;
    void closed(const Client& client, CloseCause cause);

  private:
    struct Claim {
        std::optional<uint64_t> key;  // the client ID's key in history_, if it gave an ID
        std::string client_id;        // This and `user` are truncated.
        std::string user;
    };

    ClientHistory& history_;
    std::unordered_map<uint32_t, Claim> claims_;  // by slot
    ClientKey ended_;                             // the client whose socket ended most recently
    EndCause ended_by_ = EndCause::Server;
};

}  // namespace quorate::broker
