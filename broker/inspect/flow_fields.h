// The flow control fields that v1::Session, v1::Client and v1::SharedQueue have in common (G11).
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstdint>

#include "broker/mqtt/limits.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {

// As in mqtt.queue_full.
[[nodiscard]] const char* policy_name(cluster::QueuePolicy policy);
[[nodiscard]] const char* policy_name(QueueFull policy);

template <typename Limits, typename Entry>
void set_queue_limits(const Limits& limits, Entry& out) {
    out.set_queue_policy(policy_name(limits.policy));
    out.set_queue_messages_max(limits.messages_max);
    out.set_queue_bytes_max(limits.bytes_max);
}

// The shard knows nothing about the queue of a session that is not durable.
template <typename Entry>
void set_session_flow(const cluster::SessionLook& look, Entry& out) {
    if (!look.session.durable) return;
    set_queue_limits(look.session.queue_limits, out);
    out.set_dropped(look.session.dropped);
    out.set_evicted(look.session.evicted);
    out.set_pace_delay_ms(look.hold_ms);
    out.set_away_seconds(static_cast<uint32_t>(look.away.count()));
}

}  // namespace quorate::broker
