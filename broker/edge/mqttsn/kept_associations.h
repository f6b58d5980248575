// What the gateway knows about its DTLS associations between connections: who sleeps on each, and
// how long it is kept.
//
// A client holds one association. When it attaches anywhere, its session's shard names its previous
// connection to that connection's loop, which calls release().
// Thread: as UdpHost. Owner: the gateway. Memory: one entry for each association.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <unordered_map>

#include "broker/edge/mqttsn/sleeper_table.h"
#include "broker/frontend/client.h"

namespace quorate::broker {
class DtlsSession;
}  // namespace quorate::broker

namespace quorate::broker::mqttsn {

class KeptAssociations {
  public:
    // A connection begins to use it.
    void on_opened(DtlsSession& session);
    // That connection has a session. May be repeated.
    void on_attached(DtlsSession& session, ClientKey connection);
    // That connection has ended. The association is kept for `linger` beyond a sleep.
    void on_ended(DtlsSession& session, LoopTime now, LoopTime linger);
    void on_closed(DtlsSession& session);
    // Closes the association of this connection, unless a later one has attached on it.
    void release(ClientKey connection);

    // None: nobody sleeps on it any more.
    void set_sleeper(DtlsSession& session, const std::optional<Sleeper>& sleeper);
    // None: there is none, or its sleep is over.
    [[nodiscard]] std::optional<Sleeper> sleeper(DtlsSession& session, LoopTime now) const;

  private:
    struct Kept {
        std::optional<ClientKey> connection;  // the last that attached
        std::optional<Sleeper> sleeper;
        bool in_use = false;
        bool released = false;
    };

    std::unordered_map<DtlsSession*, Kept> kept_;
    std::map<ClientKey, DtlsSession*> by_connection_;
};

}  // namespace quorate::broker::mqttsn
