#include "broker/edge/mqttsn/kept_associations.h"

#include "broker/edge/udp/dtls_server.h"

namespace quorate::broker::mqttsn {

void KeptAssociations::on_opened(DtlsSession& session) {
    kept_[&session].in_use = true;
    session.close_at(std::nullopt);
}

void KeptAssociations::on_attached(DtlsSession& session, ClientKey connection) {
    Kept& kept = kept_[&session];
    if (kept.connection == connection) return;
    if (kept.connection) by_connection_.erase(*kept.connection);
    kept.connection = connection;
    kept.released = false;
    by_connection_[connection] = &session;
}

void KeptAssociations::on_ended(DtlsSession& session, LoopTime now, LoopTime linger) {
    Kept& kept = kept_[&session];
    kept.in_use = false;
    if (kept.released) return session.close();
    const std::optional<Sleeper> asleep = sleeper(session, now);
    session.close_at((asleep ? asleep->until() : now) + linger);
}

void KeptAssociations::on_closed(DtlsSession& session) {
    const auto node = kept_.extract(&session);
    if (!node) return;
    if (const auto& connection = node.mapped().connection) by_connection_.erase(*connection);
}

// While it is in use, the client may be attaching on this very association.
void KeptAssociations::release(ClientKey connection) {
    const auto found = by_connection_.find(connection);
    if (found == by_connection_.end()) return;
    Kept& kept = kept_.at(found->second);
    kept.released = true;
    if (!kept.in_use) found->second->close();
}

void KeptAssociations::set_sleeper(DtlsSession& session, const std::optional<Sleeper>& sleeper) {
    kept_[&session].sleeper = sleeper;
}

std::optional<Sleeper> KeptAssociations::sleeper(DtlsSession& session, LoopTime now) const {
    const auto found = kept_.find(&session);
    if (found == kept_.end()) return std::nullopt;
    const std::optional<Sleeper>& asleep = found->second.sleeper;
    return asleep && asleep->until() > now ? asleep : std::nullopt;
}

}  // namespace quorate::broker::mqttsn
