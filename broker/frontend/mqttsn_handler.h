// Commits the MQTT-SN state of this loop's sessions to their shards; see gateway_transport.h.
//
// Thread: the event loop's. Owner: the front-end.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "broker/frontend/gateway_transport.h"
#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class MqttSnHandler {
  public:
    MqttSnHandler(LoopContext& loop, FrontEnd& front_end) : loop_(loop), front_end_(front_end) {}

    // The next two requests are answered by GatewayTransport::on_stored(). They return false if
    // nothing was sent and the caller must try again: the lane is full, or the will awaits the auth
    // hook. Requires: the client is attached.

    // The caller chooses the topic ID and bounds the number of IDs. An ID that already names
    // another topic is Refused.
    [[nodiscard]] bool register_topic(Client& client, uint64_t token, const RegisteredTopic& topic);
    // The ACL and content rules apply as to a will in CONNECT. An empty `will` deletes the will.
    [[nodiscard]] bool update_will(Client& client, uint64_t token,
                                   const std::optional<GatewayWill>& will);

    // `watcher` is called with the key of an ended DTLS connection when its client has attached
    // again, on any loop or node. The watcher must not call the front-end, and must stay valid
    // while the loop runs. The call is lost if the shard's leader cannot reach this node.
    void watch_associations(std::function<void(ClientKey)> watcher) {
        watchers_.push_back(std::move(watcher));
    }

    // The remaining methods are for the other parts of the front-end.

    // Adds to `body` the notes that the connection leaves for the session's next connection.
    void on_detaching(const Client& client, cluster::Detached& body) const;
    void release_association(const ConnectionRef& connection) const;

    // Returns true if the client's CONNECT stands for a wake-up from sleep.
    [[nodiscard]] static bool wakes(const Client& client);
    // Passes the stored session to the transport. Call it before the channel learns of the attach.
    void on_attached(Client& client, const cluster::AttachResult& result);
    // Tells the transport if a woken client has its whole backlog. Call it after any event that may
    // have finished the backlog.
    void check_caught_up(Client& client);
    // Returns false if the message was queued after the wake-up. It then stays queued, since the
    // transport may have stopped forwarding.
    // Requires: the client is woken, and all messages below `number` are written or settled.
    [[nodiscard]] bool may_deliver(Client& client, MessageNumber number);
    // These take the shard's answers to SessionDesk::store() and to an Ack of a woken client.
    void on_stored(Client& client, uint64_t operation, cluster::AnswerCode code);
    void on_acknowledged(Client& client, const cluster::Answer& answer);
    // Times requests out and probes stalled backlogs. Runs ten times a second.
    void tick();

  private:
    struct Request {
        uint64_t token = 0;
        uint64_t operation = 0;  // the ID from SessionDesk::store(); 0 if refused by this loop
        LoopTime since{0};
        std::optional<StoreResult> result;
    };
    // A woken client that has not caught up.
    struct Backlog {
        MessageNumber end;      // the first number that was not queued at the wake-up
        MessageNumber passed;   // the shard has nothing to send below this number
        MessageNumber at_tick;  // the channel's next number at the last tick
        bool asked = false;     // an empty Ack is unanswered
    };

    [[nodiscard]] bool send(Client& client, uint64_t token, const cluster::CommandBody& body);
    void refuse(Client& client, uint64_t token);
    void answer_requests(ClientKey key);
    [[nodiscard]] bool valid_topic(std::string_view name) const;
    void expire_requests();
    void ask_for_progress();

    LoopContext& loop_;
    FrontEnd& front_end_;
    // Each client's requests are in the order of the calls. No deque is empty.
    std::map<ClientKey, std::deque<Request>> requests_;
    std::map<ClientKey, Backlog> backlogs_;
    std::vector<std::function<void(ClientKey)>> watchers_;
};

}  // namespace quorate::broker
