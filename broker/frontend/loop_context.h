// Holds what the handlers of one event loop share: its clients, clock, settings, metrics and log.
//
// Thread: the event loop's. Owner: the front-end. The context outlives all handlers and clients.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <vector>

#include "broker/frontend/client.h"
#include "broker/frontend/client_index.h"
#include "broker/frontend/front_end_options.h"
#include "broker/net/event_loop.h"
#include "proto/base/limit_log.h"
#include "proto/base/mailbox.h"
#include "proto/base/metrics.h"
#include "proto/base/task.h"

namespace quorate::broker {

class ConnectionLog;
class NodeMode;
class OutcomeTracer;

using ClientTable = std::vector<std::unique_ptr<Client>>;  // by slot

class LoopContext {
  public:
    struct Ending {
        ClientKey who;
        mqtt::ReasonCode reason = mqtt::ReasonCode::NotAuthorized;
        const char* text = "";
    };

    LoopContext(FrontEnd& front_end, ClientTable& table, EventLoop& loop, NodeStatus& node,
                MetricsShard& shard, const Log& sink);

    // Returns null if the slot is empty.
    [[nodiscard]] Client* client(uint32_t slot) const {
        return slot < clients.size() ? clients[slot].get() : nullptr;
    }
    // Finds a client by any key with a slot and a generation. Returns null if that client is gone.
    template <typename Key = ClientKey>
    [[nodiscard]] Client* find(const Key& who) const {
        Client* found = client(who.slot);
        return found != nullptr && found->key().generation == who.generation ? found : nullptr;
    }
    // Must be called after anything that may have unblocked or ended the client's channel.
    void after_event(Client& client);
    // Warns of the first use of each topic that belongs to another broker.
    void note_foreign(const Client& client, std::string_view topic);
    [[nodiscard]] OutcomeTracer& outcomes() const;
    [[nodiscard]] ConnectionLog& connection_log() const;
    // Returns true while an administrator runs a trace. Reports to outcomes() require that.
    [[nodiscard]] bool tracing() const { return channels.traced && status.traces.on(); }
    // Runs `task` on the loop. Thread: any.
    void post(Task task) { tasks.push_reserved(std::move(task)); }
    // Makes the loop poll its sockets without waiting.
    void wakeup() { loop_.wakeup(); }
    // Tells InputLinger that a client's publish was passed to a worker or to another node.
    void note_passed_on(mqtt::QoS qos) {
        loop_.note_request(qos == mqtt::QoS::AtMostOnce    ? InputLinger::Request::Qos0
                           : qos == mqtt::QoS::AtLeastOnce ? InputLinger::Request::Qos1
                                                           : InputLinger::Request::Qos2);
    }
    void note_handled_here() { loop_.note_request(InputLinger::Request::Local); }
    void note_connect() { loop_.note_request(InputLinger::Request::Connect); }
    // Handles the batches that other threads have sent.
    void receive() {
        mail_since_.reset();
        port->receive();
    }

    // Stops reading in this iteration if it has already taken too long. Call it after work that a
    // client can make expensive, or a few packets could delay every other client of this loop.
    void look_at_time();
    // Checks the separate time budget for batches from other threads. Returns false if the
    // remaining ones have to wait for the next iteration.
    [[nodiscard]] bool has_time_for_mail();

    [[nodiscard]] std::string_view listener_url(uint16_t listener) const {
        const std::vector<std::string>& urls = options.listener_urls;
        return listener < urls.size() ? std::string_view(urls[listener]) : std::string_view();
    }
    // Returns a stored topic as its tenant knows it; see TenantTable::own_topic().
    [[nodiscard]] std::string_view own_topic(std::string_view topic) const {
        return options.tenants != nullptr ? options.tenants->own_topic(topic) : topic;
    }
    // Tells the log, once per episode, that a limit acted on a client.
    void log_limit(const LimitEvent& event) { limit_log.note(now, event); }
    [[nodiscard]] bool overloaded(uint8_t level) const {
        return status.overload.load(std::memory_order_relaxed) >= level;
    }
    // Records the latency of a PUBLISH that was read at `since` and is answered now.
    void note_ack(mqtt::QoS qos, LoopTime since) {
        if (qos == mqtt::QoS::AtMostOnce) return;
        metrics.observe<Metric::PublishAck>(static_cast<QosLabel>(qos),
                                            std::chrono::nanoseconds(now - since));
    }
    // Counts a publish that is not acknowledged. Its publisher is told, so it is no loss.
    void note_refused(RefusalReason reason) { metrics.add<Metric::PublishRefused>(reason); }
    // The same because no answer came within mqtt.publish_timeout.
    void note_unanswered() { note_refused(RefusalReason::Timeout); }

    const ClientTable& clients;
    ClientIndex index;  // of `clients`; written by FrontEnd
    LoopTime now;
    FrontEndOptions options;
    NodeStatus& status;
    MetricsShard& metrics;
    Log log;
    LimitLog limit_log{log};
    ChannelContext channels;
    // Both are null until FrontEnd::set_port().
    cluster::LoopPort* port = nullptr;
    NodeMode* mode = nullptr;
    // These clients are disconnected at the end of the iteration, outside any channel callback.
    std::vector<Ending> ending;
    Mailbox<Task> tasks;

  private:
    FrontEnd& front_end_;
    EventLoop& loop_;
    // The time into the iteration of the first has_time_for_mail() since receive(), if any.
    std::optional<std::chrono::nanoseconds> mail_since_;
};

}  // namespace quorate::broker
