// A client inside the process, such as a connector's session. It is trusted: no authentication,
// ACL, ban or rate applies to it. Its messages are handed over as values instead of bytes.
//
// Thread: the event loop's. Owner: the front-end. Its callbacks must not call the front-end.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/frontend/client_transport.h"
#include "broker/mqtt/host.h"
#include "cluster/port/loop_port.h"

namespace quorate::broker {

class Client;

// No other client may use such a client ID.
inline constexpr std::string_view kInternalClientPrefix = "$connector/";

enum class FenceResult : uint8_t { Current, Superseded, Unknown };

class TurnTask {
  public:
    virtual ~TurnTask() = default;
    // Runs at the end of each loop iteration, and may call the front-end. Returns false if it has
    // called on_transport_closed(); the task is then destroyed.
    [[nodiscard]] virtual bool work(Client& client) = 0;
};

class InternalClient : public ClientTransport, public TurnTask {
  public:
    InternalClient* internal() final { return this; }
    [[nodiscard]] virtual const std::string& user() const = 0;
    [[nodiscard]] virtual cluster::QueueLimits queue_limits() const = 0;
    // Returns true if content rules apply to the current PUBLISH, and false for a dead letter.
    [[nodiscard]] virtual bool obeys_content_rules() const = 0;

    virtual void on_attached(ShardId shard, const cluster::AttachResult& result) = 0;
    virtual void on_message(const DirectMessage& message) = 0;
    // Returns how many of `bytes` the shard may send now. After 0, FrontEnd::on_drained() follows.
    [[nodiscard]] virtual uint64_t grant(uint64_t bytes) { return bytes; }
    // Answers SessionDesk::fence().
    virtual void on_fenced(uint64_t token, FenceResult result) = 0;
    // Answers SessionDesk::store().
    virtual void on_stored(uint64_t /*token*/, const cluster::Answer& /*answer*/) {}
};

}  // namespace quorate::broker
