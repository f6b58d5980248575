// Commits the MQTT-SN state of this loop's sessions to their shards; see gateway_transport.h.
//
// Thread: the loop's. Owner: the front-end.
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

    // False while the cluster has a node without Feature::SleepingClients.
    [[nodiscard]] bool available() const;

    // Each is answered by GatewayTransport::on_stored(). False: the lane is full and nothing was
    // sent. Requires: the client is attached.

    // The caller chooses the ID and bounds their number. An ID that names another topic is Refused.
    [[nodiscard]] bool register_topic(Client& client, uint64_t token, const RegisteredTopic& topic);
    // The ACL and content rules apply as they do to a will in CONNECT. None deletes the will.
    [[nodiscard]] bool update_will(Client& client, uint64_t token,
                                   const std::optional<GatewayWill>& will);

    // `watcher` is called with an ended connection over DTLS when its client has attached again,
    // at any loop or node. It must not call the front-end, and has to stay valid while the loop
    // runs. The call is lost if the shard's leader cannot reach this node.
    void watch_associations(std::function<void(ClientKey)> watcher) {
        watchers_.push_back(std::move(watcher));
    }

    // For the other desks.

    // Adds what the connection leaves for the next one.
    void on_detaching(const Client& client, cluster::Detached& body) const;
    void release_association(const ConnectionRef& connection) const;

    // Whether its CONNECT stands for a wake-up.
    [[nodiscard]] static bool wakes(const Client& client);
    // Before the channel is told.
    void on_attached(Client& client, const cluster::AttachResult& result);
    // After anything that may have ended the backlog of a woken client.
    void check_caught_up(Client& client);
    // Of a woken client: all messages below `number` are written or settled. False: this one came
    // after the wake-up. It stays queued, since the transport may have stopped forwarding.
    [[nodiscard]] bool may_deliver(Client& client, MessageNumber number);
    // Answers SessionDesk::store() and an Ack of a woken client.
    void on_stored(Client& client, uint64_t operation, cluster::AnswerCode code);
    void on_acknowledged(Client& client, const cluster::Answer& answer);
    // Ten times a second.
    void tick();

  private:
    struct Request {
        uint64_t token = 0;
        uint64_t operation = 0;  // of SessionDesk; 0: refused here
        LoopTime since{0};
        std::optional<StoreResult> result;
    };
    // A woken client that has not caught up.
    struct Backlog {
        MessageNumber end;      // the first number that was not queued at the wake-up
        MessageNumber passed;   // the shard has nothing to send below it
        MessageNumber at_tick;  // the channel's next number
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
    std::map<ClientKey, std::deque<Request>> requests_;  // never empty, in the order of the calls
    std::map<ClientKey, Backlog> backlogs_;
    std::vector<std::function<void(ClientKey)>> watchers_;
};

}  // namespace quorate::broker
