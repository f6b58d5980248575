#include "broker/inspect/session_fields.h"

#include <quorate/v1/admin.pb.h>

#include "broker/inspect/flow_fields.h"
#include "broker/inspect/own_facts.h"
#include "proto/mqtt/cut_text.h"

namespace quorate::broker {

std::string shown_user(std::string_view user) {
    constexpr std::size_t kUserBytesMax = 512;
    return readable(mqtt::cut_text(user, kUserBytesMax));
}

void set_session_fields(const cluster::SessionLook& look, v1::Client& out) {
    const cluster::SessionView& session = look.session;
    out.set_client_id(session.client_id);
    out.set_user(shown_user(session.identity));
    if (session.connection) out.set_node(node_of(session.connection->incarnation).value());
    out.set_protocol(mqtt::to_string(session.protocol_version));
    out.set_durable(session.durable);
    out.set_expiry_seconds(session.expiry_s);
    out.set_subscriptions(session.subscriptions);
    out.set_queued(session.queued);
    out.set_queued_bytes(session.queued_bytes);
    set_session_flow(look, out);
}

}  // namespace quorate::broker
