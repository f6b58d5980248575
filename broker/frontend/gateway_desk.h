// Commits the MQTT-SN state of this loop's sessions to their shards; see gateway_transport.h.
//
// Thread: the loop's. Owner: the front-end.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/frontend/gateway_transport.h"
#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class GatewayDesk {
  public:
    GatewayDesk(LoopContext& loop, FrontEnd& front_end) : loop_(loop), front_end_(front_end) {}

    // False while the cluster has a node without Feature::SleepingClients.
    [[nodiscard]] bool available() const;

    // Each is answered by GatewayTransport::on_stored(). False: the lane is full and nothing was
    // sent. Requires: the client is attached.

    // The caller chooses the ID and bounds their number. An ID that names another topic is Refused.
    [[nodiscard]] bool register_topic(Client& client, uint64_t token, const RegisteredTopic& topic);
    // The ACL and content rules apply as they do to a will in CONNECT. None deletes the will.
    [[nodiscard]] bool update_will(Client& client, uint64_t token,
                                   const std::optional<GatewayWill>& will);

  private:
    LoopContext& loop_;
    FrontEnd& front_end_;
};

}  // namespace quorate::broker
