// One front-end loop: its clients, its turn, and the dispatch to the handlers that do their work.
//
//   ClientTransport -> Channel -> Client (host) -> PublishDesk, SessionDesk, SubscriptionDesk
//       -> LoopPort -> shards and other loops -> LoopSink (here) -> Channel -> ClientTransport
//
// In a turn everything that is ready is read first; what was gathered for other threads and for the
// sockets leaves at its end, one batch per thread and one write per connection.
//
// Thread: that which holds the loop's turn, but for construction and destruction; tasks and ticks
// run on the loop's own. Owner: the broker.
// Errors: what ends a connection is logged once, here, and counted.
// Spec: design of the front-ends; MQTT 5 §4.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/frontend/authenticator.h"
#include "broker/frontend/client_event_recorder.h"
#include "broker/frontend/connection_log.h"
#include "broker/frontend/endpoint.h"
#include "broker/frontend/envelope_sender.h"
#include "broker/frontend/event_notices.h"
#include "broker/frontend/front_end_metrics.h"
#include "broker/frontend/history_replayer.h"
#include "broker/frontend/internal_client.h"
#include "broker/frontend/job_desk.h"
#include "broker/frontend/mqttsn_handler.h"
#include "broker/frontend/node_mode.h"
#include "broker/frontend/origin_stamper.h"
#include "broker/frontend/outcome_tracer.h"
#include "broker/frontend/payload_scheduler.h"
#include "broker/frontend/retained_desk.h"
#include "broker/frontend/session_desk.h"
#include "broker/frontend/shared_deliveries.h"
#include "broker/frontend/sparkplug/sparkplug_handler.h"
#include "broker/frontend/subscription_desk.h"
#include "broker/frontend/suspension_desk.h"
#include "broker/frontend/sys_topic_handler.h"
#include "broker/frontend/time_wheel.h"
#include "broker/frontend/traffic_sampler.h"
#include "broker/frontend/window_watch.h"
#include "broker/net/connection.h"
#include "broker/net/connection_set.h"
#include "broker/net/listener.h"

namespace quorate::broker {

class FrontEnd final : public LoopHooks, public ConnectionHandler, public cluster::LoopSink {
  public:
    FrontEnd(EventLoop& loop, const FrontEndOptions& options, NodeStatus& status,
             MetricsShard& metrics, const Log& log, uint64_t seed);

    // Before the loop runs.
    void set_port(std::unique_ptr<cluster::LoopPort> port);
    void add_listener(std::unique_ptr<Listener> listener);
    // Takes the place of a listener in their numbering.
    void add_endpoint(std::unique_ptr<Endpoint> endpoint);

    // A client on any transport, which must stay valid until on_transport_closed().
    [[nodiscard]] Client& open(ClientTransport& transport, ClientPolicy policy = {});
    // The same in two steps, for a subclass of Client. add() puts it into the slot of its key, and
    // aborts its transport if it is not admitted.
    [[nodiscard]] ClientKey take_slot();
    Client& add(std::unique_ptr<Client> made);
    // It does not count among clients(), and a drain leaves it connected.
    void open_internal(std::unique_ptr<InternalClient> transport);
    // Owns `task` until it has closed the transport of `client`.
    void run_each_turn(const Client& client, std::unique_ptr<TurnTask> task);
    // Gives the message an origin if it may be stored or a connector needs one. It is valid until
    // the next call.
    void stamp_origin(const Client& client, mqtt::MessageView& message);
    // Logs it if the retained message meets a limit.
    void watch_retained(const Client& client, const mqtt::MessageView& message);
    // Whether it is on a connector's dead-letter topic, and has properties of a dead letter.
    [[nodiscard]] bool reads_as_dead_letter(std::string_view topic, std::string_view forward) const;
    // Returns how many bytes were consumed; the transport presents the rest again. Not empty.
    [[nodiscard]] std::size_t on_input(Client& client, ByteView bytes);
    // Answers ClientTransport::await_drain().
    void on_drained(Client& client);
    // ClientTransport::peer() has another IP address than `before`.
    void on_address_changed(Client& client, const PeerAddress& before);
    // The transport's last call, exactly once.
    void on_transport_closed(Client& client);

    // For clients, desks and inspection:
    [[nodiscard]] LoopContext& context() { return loop_; }
    [[nodiscard]] LoopTime now() const { return loop_.now; }
    // Null when the slot is empty.
    [[nodiscard]] Client* client(uint32_t slot) { return loop_.client(slot); }
    // All slots are below it.
    [[nodiscard]] uint32_t slots() const { return static_cast<uint32_t>(clients_.size()); }
    [[nodiscard]] ChannelContext& channel_context() { return loop_.channels; }
    [[nodiscard]] ChannelContext& internal_context() { return internal_context_; }
    [[nodiscard]] Admission& admission() { return admission_; }
    [[nodiscard]] Authenticator& authenticator() { return authenticator_; }
    [[nodiscard]] AccessDesk& access() { return access_; }
    [[nodiscard]] MessageTracer& tracer() { return tracer_; }
    [[nodiscard]] OutcomeTracer& outcomes() { return outcomes_; }
    [[nodiscard]] ConnectionLog& connection_log() { return connection_log_; }
    [[nodiscard]] ClientEventRecorder& client_events() { return client_events_; }
    [[nodiscard]] OrderBarrier& order() { return order_; }
    [[nodiscard]] PublishDesk& publishes() { return *publishes_; }
    [[nodiscard]] SessionDesk& sessions() { return sessions_; }
    [[nodiscard]] MqttSnHandler& gateways() { return gateways_; }
    [[nodiscard]] SubscriptionDesk& subscriptions() { return subscriptions_; }
    [[nodiscard]] SuspensionDesk& suspensions() { return suspensions_; }
    [[nodiscard]] RetainedDesk& retained() { return retained_; }
    [[nodiscard]] HistoryReplayer& histories() { return histories_; }
    [[nodiscard]] SparkplugHandler& sparkplug() { return sparkplug_; }
    [[nodiscard]] SysTopicHandler& sys() { return sys_; }
    [[nodiscard]] EnvelopeSender& envelopes() { return envelopes_; }
    [[nodiscard]] SharedDeliveries& shared() { return shared_; }
    [[nodiscard]] JobDesk& jobs() { return jobs_; }
    [[nodiscard]] LiveHolds& holds() { return holds_; }
    [[nodiscard]] WindowWatch& windows() { return windows_; }
    [[nodiscard]] PublishPacer& pacer() { return pacer_; }
    [[nodiscard]] MemoryQueues& memory_queues() { return memory_queues_; }
    [[nodiscard]] PayloadScheduler& payload_scheduler() { return payload_scheduler_; }
    [[nodiscard]] TrafficSampler& sampler() { return sampler_; }
    // See OutputLoad::scarce.
    [[nodiscard]] bool copies_scarce() const { return connections_.copies_scarce(); }
    [[nodiscard]] LocalSubscriptions& local() { return local_; }
    [[nodiscard]] PublishVerdict publish(Client& client, const InboundPublish& publish);
    [[nodiscard]] PublishVerdict publish_traced(Client& client, const InboundPublish& publish);
    void close(Client& client, const CloseCause& cause);
    // The answer to attach() has been told to the channel.
    void attached(Client& client, mqtt::ReasonCode reason);
    void detached(Client& client);
    // After anything that may have let a paused channel go on, or have ended it.
    void after_event(Client& client);
    void receive();
    // Tells the log, once per episode, that a limit acted on a client.
    void log_limit(const LimitEvent& event) { loop_.log_limit(event); }

    // Access rules for everything from now on; subscriptions that they do not allow end, in steps,
    // and clients that lose one are disconnected, version 5 with 0x87. Null: no rules. Thread: the
    // loop's, or any before it runs.
    void set_rules(std::shared_ptr<const AccessRules> rules, uint64_t version,
                   const AffectedClients& affected = AffectedClients::everybody());
    // The version that is in force. Thread: any.
    [[nodiscard]] uint64_t rules_version() const { return access_.rules_version(); }

    // Runs `task` on the loop. Thread: any.
    void post(Task task) { loop_.post(std::move(task)); }

    // Limits for what happens from now on; a connection keeps what its CONNACK said. The logins
    // of `affected` are checked again; see Authenticator::review(). Thread: the loop's.
    void reconfigure(const FrontEndOptions& options,
                     const AffectedClients& affected = AffectedClients::everybody());
    // A socket that another loop accepted. Thread: the loop's.
    void adopt(AcceptedSocket accepted);
    // Ends the clients with the largest buffers and queues until about so much is given back.
    // Thread: the loop's.
    void shed(uint64_t bytes) { admission_.shed(bytes); }

    // Tells every client why and ends it; for shutdown. Thread: the loop's.
    void disconnect_all(mqtt::ReasonCode reason, const char* text);
    // The same for so many of them, others with each call. Thread: the loop's.
    void disconnect_some(std::size_t count, mqtt::ReasonCode reason, const char* text);
    // Thread: any.
    [[nodiscard]] std::size_t clients() const {
        return client_count_.load(std::memory_order_relaxed);
    }
    void stop_listening();
    // Thread: the loop's, as the last thing before it stops.
    void close_endpoints();

    // Of LoopHooks:
    void on_wakeup() override;
    void on_mail() override;
    void before_poll() override { end_turn(); }
    void after_poll() override;
    void on_tick(std::chrono::nanoseconds now) override;

    // Of ConnectionHandler:
    void on_open(Connection& connection) override;
    std::size_t on_bytes(Connection& connection, ByteView bytes) override;
    [[nodiscard]] std::size_t packet_size(Connection& connection, ByteView start) override;
    [[nodiscard]] bool will_consume(Connection& connection) override;
    void on_writable(Connection& connection) override;
    void on_secured(Connection& connection, std::chrono::nanoseconds took) override;
    void on_write_stalled(Connection& connection) override;
    void on_closed(Connection& connection, EndCause cause) override;

    // Of LoopSink:
    void on_retained(const cluster::RetainedPage& page) override;
    bool on_publishes(cluster::PublishBatch& batch) override;
    void on_taken(const cluster::TakenBatch& batch) override { publishes_->on_taken(batch); }
    void on_answer(uint64_t token, const cluster::Answer& answer) override;
    void on_deliveries(const cluster::DeliveryBatch& batch) override {
        sessions_.on_deliveries(batch);
    }
    void on_shared(const cluster::SharedDelivery& delivery) override {
        shared_.on_shared(delivery);
    }
    void on_let_go(const cluster::LetGoRequest& request) override { sessions_.on_let_go(request); }
    void on_backlog(const cluster::BacklogNotice& notice) override;
    void on_shown(uint64_t token) override { subscriptions_.on_shown(token); }
    void on_receipt(uint64_t token) override { order_.on_receipt(token); }
    void on_outbox(const cluster::OutboxReport& report) override { order_.on_outbox(report); }
    void on_history(uint64_t token, cluster::HistoryPage& page) override {
        histories_.on_page(token, page);
    }
    void on_credit() override;
    void on_moved(ShardId shard) override;
    void on_surveyed(const cluster::SurveyResult& result) override {
        retained_.on_surveyed(result);
    }
    void end_memory_sessions() override;

  private:
    // The verdict of a step that refuses a publish or makes it wait. Empty: the next step follows.
    using Stop = std::optional<PublishVerdict>;
    struct Rewritten;

    // Whether a connection stays although its peer has taken no output for the stall timeout.
    [[nodiscard]] bool spares_stalled(Connection& connection);

    // The steps of publish(), in their order.
    // Reserved topics, Sparkplug's certificates and the size of a retained message.
    [[nodiscard]] Stop check_message(Client& client, const InboundPublish& publish);
    // The node's lease, the client's earlier packets and the auth hook's answer.
    [[nodiscard]] Stop await_turn(Client& client, const InboundPublish& publish);
    // Rates and memory, the ACL rules, and the Sparkplug birth that decodes it.
    [[nodiscard]] Stop admit(Client& client, const InboundPublish& publish, std::size_t bytes);
    // Content rules, and the properties that only a dead letter may have.
    [[nodiscard]] Stop check_content(Client& client, const InboundPublish& publish,
                                     Rewritten& rewritten);
    // Publisher, origin and expiry.
    void stamp(const Client& client, mqtt::MessageView& message);
    // To the session's outbox for durable QoS 2, otherwise to the topic's subscribers.
    [[nodiscard]] PublishVerdict route(Client& client, const InboundPublish& publish,
                                       std::size_t bytes);

    // False: AccessDesk::reserved() need not be asked.
    [[nodiscard]] bool may_be_reserved(const Client& client, std::string_view topic) const;
    [[nodiscard]] PublishVerdict publish_enveloped(Client& client, const InboundPublish& publish);
    void run_turn_tasks();
    void end_turn();
    void end_noted();
    void watch_deadline(Client& client);
    void forget_if_over(Client& client);
    void update_metrics();
    void publish_log();

    EventLoop& event_loop_;
    ConnectionSet& connections_ = event_loop_.connections();
    LoopContext loop_;
    std::unique_ptr<cluster::LoopPort> port_;
    LocalSubscriptions local_;
    // Handlers refer to each other, and their constructors only store the references.
    MessageTracer tracer_;
    ClientEventRecorder client_events_{loop_.status.client_history};
    Admission admission_{loop_};
    Authenticator authenticator_{loop_, admission_};
    PublishPacer pacer_{loop_};
    MemoryQueues memory_queues_{loop_, loop_.status.queue_memory, pacer_};
    PayloadScheduler payload_scheduler_{loop_, memory_queues_};
    SessionDesk sessions_{loop_, *this};
    SuspensionDesk suspensions_{loop_, *this};
    MqttSnHandler gateways_{loop_, *this};
    OrderBarrier order_{loop_, sessions_};
    AccessDesk access_{loop_, sessions_, subscriptions_};
    LiveHolds holds_{loop_, access_};
    OutcomeTracer outcomes_{loop_, access_};
    ConnectionLog connection_log_{loop_};
    WindowWatch windows_{loop_};
    RetainedDesk retained_{loop_, holds_};
    SysTopicHandler sys_{loop_, access_};
    EventNotices notices_{loop_};
    HistoryReplayer histories_{loop_, access_,
                               [this](HistoryReplayer::Waiter waiter, mqtt::ReasonCode code) {
                                   subscriptions_.on_history_answer(waiter, code);
                               }};
    JobDesk jobs_{loop_, *this};
    SubscriptionDesk subscriptions_{loop_,     local_,  retained_, histories_,   sys_,
                                    sessions_, access_, notices_,  suspensions_, jobs_};
    EnvelopeSender envelopes_{loop_, *this};
    SharedDeliveries shared_{loop_, access_, subscriptions_, envelopes_, jobs_};
    SparkplugHandler sparkplug_{loop_, admission_};
    std::unique_ptr<NodeMode> mode_;
    std::unique_ptr<PublishDesk> publishes_;
    RetainedWatch retained_watch_;
    LoopReporter reporter_;
    TrafficSampler sampler_;
    std::vector<std::unique_ptr<Listener>> listeners_;  // by index; null for an endpoint
    std::vector<std::unique_ptr<Endpoint>> endpoints_;

    ChannelContext internal_context_;
    std::vector<std::pair<ClientKey, std::unique_ptr<TurnTask>>> turn_tasks_;
    OriginStamper origins_;
    ClientTable clients_;
    std::vector<uint32_t> free_slots_;
    std::size_t next_away_ = 0;  // the slot that disconnect_some() goes on with
    uint32_t next_generation_ = 1;
    std::atomic<std::size_t> client_count_{0};
    std::vector<std::unique_ptr<Client>> over_;  // freed at the end of the turn

    TimeWheel wheel_{loop_.now};
    LoopTime last_sweep_{0};
    std::vector<Task> taken_tasks_;
};

}  // namespace quorate::broker
