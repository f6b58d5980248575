// One front-end loop: its clients, and the desks that do their work.
//
//   socket -> Connection -> Channel -> Client (host) -> PublishDesk, SessionDesk, SubscriptionDesk
//          -> LoopPort -> shards and other loops -> LoopSink (here) -> Channel -> socket
//
// In a turn everything that is ready is read first; what was gathered for other threads and for the
// sockets leaves at its end, one batch per thread and one write per connection.
//
// Long, because the files front_end*.cpp share the clients of a loop, and so one class.
//
// Thread: that which holds the loop's turn, but for construction and destruction; tasks and ticks
// run on the loop's own. Owner: the broker.
// Errors: what ends a connection is logged once, here, and counted.
// Spec: design of the front-ends; MQTT 5 §4.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/access/ban_list.h"
#include "broker/access/client_id_rule.h"
#include "broker/audit/audit_log.h"
#include "broker/auth/auth_chain.h"
#include "broker/auth/work_pool.h"
#include "broker/frontend/access_desk.h"
#include "broker/frontend/auth_failures.h"
#include "broker/frontend/client.h"
#include "broker/frontend/client_rates.h"
#include "broker/frontend/local_subscriptions.h"
#include "broker/frontend/memory_queues.h"
#include "broker/frontend/order_desk.h"
#include "broker/frontend/password_checks.h"
#include "broker/frontend/publish_desk.h"
#include "broker/frontend/publish_pacer.h"
#include "broker/frontend/retained_desk.h"
#include "broker/frontend/session_desk.h"
#include "broker/frontend/shared_budgets.h"
#include "broker/frontend/subscription_desk.h"
#include "broker/frontend/time_wheel.h"
#include "broker/metrics/retained_watch.h"
#include "broker/mqtt/channel.h"
#include "broker/net/connection.h"
#include "broker/net/connection_set.h"
#include "broker/net/event_loop.h"
#include "broker/net/listener.h"
#include "broker/tracing/trace_hub.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/environment.h"
#include "proto/base/limit_log.h"
#include "proto/base/log.h"
#include "proto/base/mailbox.h"
#include "proto/base/metrics.h"
#include "proto/base/task.h"

namespace quorate::broker {

class AuthHook;
class ContentRules;
class QueueRules;
struct HookVerdict;

// What all loops share; read by all, written by the broker's thread.
struct NodeStatus {
    std::atomic<uint8_t> overload{0};  // 1: publishers pause, 2: connects refused, 3: shed
    std::atomic<bool> draining{false};
    // What CONNECT is refused with while this node serves nobody: a reason code, or 0.
    std::atomic<uint8_t> sends_away{0};
    std::atomic<uint64_t> unauthenticated{0};        // sockets without a session, on all loops
    std::atomic<uint64_t> unauthenticated_bytes{0};  // received there and not yet used
    AuthFailures auth_failures{system_seed()};
    ClientRates takeovers;
    ClientRates connects;
    SharedBudgets budgets;
    QueueMemory queue_memory;
    TraceHub traces;
    const std::atomic<int64_t>* sessions = nullptr;  // of the whole broker; before the loops run
    const cluster::UserTally* users = nullptr;       // null: not counted; before the loops run
};

struct FrontEndOptions {
    ChannelLimits limits;
    SubscriptionLimits subscriptions;
    std::vector<bool> anonymous_at;         // by listener: clients need no credentials
    ClientIdRule client_ids;                // which of them are whose
    std::shared_ptr<const AuthChain> auth;  // null: no method is configured
    WorkPool* passwords = nullptr;          // where they are checked; not null when `auth` has some
    std::shared_ptr<const BanList> bans;    // null: nobody is banned
    AuditLog* audit = nullptr;              // null: none is kept
    AuthHook* hook = nullptr;               // null: no chain asks it
    std::shared_ptr<const ContentRules> content;    // null: messages may be what they like
    std::shared_ptr<const QueueRules> queue_rules;  // null: all sessions have the same limits
    // A user of the cluster has shown the password of an outdated hash. Thread: any. May be null.
    std::function<void(const std::string& user, SecretText password)> rehash;
    TraceOptions traces;
    bool stamps = false;  // messages may be given the time of day; not in simulations
    std::vector<std::string> listener_urls;  // by listener
    // By listener, as new clients find it; null: no TLS.
    std::vector<std::shared_ptr<const TlsContext>> tls;
    std::vector<std::string> ordered_topics;  // filters; see mqtt.ordered_topics
    bool denied_ends = false;                 // a denied publish ends its client's connection
    std::string server_reference;             // who else serves clients; empty: nobody knows
    LoopTime publish_timeout{10'000};
    LoopTime attach_timeout{15'000};
    uint64_t unauthenticated_max = 4096;
    uint64_t unauthenticated_bytes_max = 64U << 20;
    uint64_t sessions_max = 0;                     // of the whole broker; 0: no limit
    uint64_t user_sessions_max = 0;                // of one user; 0: no limit
    uint32_t message_expiry_max_s = kExpiryNever;  // of what may be queued or retained
    bool expire_qos0 = false;                      // QoS 0 may be queued as well
    uint64_t retained_bytes_max = 1 << 20;         // of one retained message's payload
    uint32_t takeovers = 0;                        // so many of a client id ...
    LoopTime takeover_period{60'000};              // ... in so much time; 0 takeovers: no limit
    uint32_t connects = 0;                         // the same for its connects
    LoopTime connects_period{60'000};
    uint32_t publish_rate = 0;  // messages of one client in a period; 0: no limit
    LoopTime publish_period{1'000};
    uint64_t publish_bytes_rate = 0;  // bytes a second of one client; 0: no limit
    bool publish_rate_ends = false;   // above either the client is told 0x96, else it waits
    SharedLimits shared;
    RetainedCounts retained;
    // For the loop and its listeners:
    std::chrono::milliseconds write_stall_timeout{30'000};
    uint32_t handshakes_open_max = 500;
    ConnectLimits connect_limits;
    uint32_t reserved_descriptors = 256;
};

// What content rules make of a message.
struct ContentOutcome {
    bool goes_on = true;
    mqtt::ReasonCode reason = mqtt::ReasonCode::Success;  // for who sent one that does not
};

class FrontEnd final : public LoopHooks, public ConnectionHandler, public cluster::LoopSink {
  public:
    FrontEnd(EventLoop& loop, const FrontEndOptions& options, NodeStatus& status,
             MetricsShard& metrics, const Log& log, uint64_t seed);
    ~FrontEnd() override;

    // Before the loop runs.
    void set_port(std::unique_ptr<cluster::LoopPort> port);
    void add_listener(std::unique_ptr<Listener> listener);

    // For clients and desks:
    [[nodiscard]] LoopTime now() const { return now_; }
    // Null when the slot is empty.
    [[nodiscard]] Client* client(uint32_t slot) {
        return slot < clients_.size() ? clients_[slot].get() : nullptr;
    }
    // All slots are below it.
    [[nodiscard]] uint32_t slots() const { return static_cast<uint32_t>(clients_.size()); }
    [[nodiscard]] cluster::LoopPort& port() { return *port_; }
    [[nodiscard]] ChannelContext& channel_context() { return context_; }
    [[nodiscard]] OrderDesk& order() { return *order_; }
    [[nodiscard]] PublishDesk& publishes() { return *publishes_; }
    [[nodiscard]] SessionDesk& sessions() { return *sessions_; }
    [[nodiscard]] SubscriptionDesk& subscriptions() { return *subscriptions_; }
    [[nodiscard]] PublishPacer& pacer() { return pacer_; }
    [[nodiscard]] MemoryQueues& memory_queues() { return memory_queues_; }
    [[nodiscard]] const QueueRules* queue_rules() const { return options_.queue_rules.get(); }
    [[nodiscard]] AccessDesk& access() { return access_; }
    [[nodiscard]] LocalSubscriptions& local() { return local_; }
    // Access rules have changed, and not all subscriptions were looked at since.
    [[nodiscard]] bool looks_again() const { return looks_again_; }
    // Whether a message is for this client: always, when all it subscribed to is allowed.
    [[nodiscard]] bool may_receive(const Client& client, std::string_view topic);
    // Asked at CONNECT, and again for as long as the connection lasts.
    [[nodiscard]] bool may_leave_will(Client& client, const mqtt::MessageView& will);
    [[nodiscard]] std::string_view listener_url(uint16_t listener) const {
        const std::vector<std::string>& urls = options_.listener_urls;
        return listener < urls.size() ? std::string_view(urls[listener]) : std::string_view();
    }
    // Its topic may be another one afterwards, whose text is in `place`.
    [[nodiscard]] ContentOutcome judge_content(Client& client, mqtt::MessageView& message,
                                               std::string& place);
    // Room for output of a client without a connection: written and forgotten.
    [[nodiscard]] std::byte* scratch(std::size_t size);
    // For a client that is authenticated and gave none.
    [[nodiscard]] std::string make_client_id(const Client& client);
    // At some listener: whoever made a session that is nobody's may come back for it.
    [[nodiscard]] bool lets_anonymous_in() const;
    [[nodiscard]] AuthOutcome authenticate(Client& client, const AuthenticateRequest& request);
    [[nodiscard]] PublishVerdict publish(Client& client, const InboundPublish& publish);
    void close(Client& client, const CloseCause& cause);
    // The answer to attach() has been told to the channel.
    void attached(Client& client, mqtt::ReasonCode reason);
    // Retained messages that an earlier connection of the session did not see queued.
    void go_on_replaying(Client& client, const std::vector<cluster::OwedReplay>& owed);
    void refuse_attach(Client& client, mqtt::ReasonCode reason);
    void detached(Client& client);
    // True while this client id is taken over more often than limits.takeover_rate: then the holder
    // stays for a while (at most 10 s: see the shard's own bound).
    [[nodiscard]] bool takeover_too_fast(const Client& client);
    // After anything that may have let a paused channel go on, or have ended it.
    void after_event(Client& client);
    void shared_settled(uint64_t ticket, AckKind kind);
    // Whether `user` may have no further session.
    [[nodiscard]] bool sessions_full(std::string_view user) const;
    // Brings the expiry of a message that may be kept down to mqtt.message_expiry_max.
    void limit_expiry(mqtt::MessageView& message) const;
    // For the metrics: a PUBLISH read at `since` is answered now; one match in 64.
    void note_ack(mqtt::QoS qos, LoopTime since);
    void note_match(std::chrono::nanoseconds took, std::size_t subscriptions);
    // Its CONNACK has said Session Present.
    void note_resumed(const Client& client);
    // After what a client can make expensive: once the turn has taken long enough, no more is read
    // in it, or few packets could hold up everybody else on this loop.
    void look_at_time();
    // The same for mail of other threads, which has a time of its own: false when the rest of it
    // has to wait for the next turn.
    [[nodiscard]] bool has_time_for_mail();
    // Somebody traces, and is told of the event if he asked for such; or messages that belong to a
    // trace of their own (W3C) are told to the log or to a receiver of traces, or are given one.
    // Looked up once a turn.
    [[nodiscard]] bool traced() const { return context_.traced; }
    // Asked once for each PUBLISH: whether it is the one in kTimedOneIn whose delivery is timed.
    [[nodiscard]] bool time_next() { return --until_timed_ == 0; }
    void trace(const Client& client, TraceEvent event);
    void trace_delivery(const Client& client, const mqtt::PublishFields& publish);
    [[nodiscard]] PublishVerdict publish_traced(Client& client, const InboundPublish& publish);
    // A PUBLISH that was Pending is answered now.
    void end_span(Client& client, uint32_t ticket, mqtt::ReasonCode reason);
    // Tells the log, once per episode, that a limit acted on a client.
    void log_limit(const LimitEvent& event) { limit_log_.note(now_, event); }
    [[nodiscard]] bool overloaded(uint8_t level) const {
        return status_.overload.load(std::memory_order_relaxed) >= level;
    }
    void note_limit(LimitLabel limit) { metrics_.add<Metric::Throttled>(limit); }
    // A publish whose match reached its step limit: refused, or of QoS 0 and not for everybody.
    void note_cut_off();
    // A publish that is refused because no answer came within mqtt.publish_timeout.
    void note_unanswered() { metrics_.add<Metric::PublishDropped>(DropReason::Timeout); }

    // Access rules for everything from now on; subscriptions that they do not allow end, in steps,
    // and version 5 clients that lose one are told 0x87. Null: no rules. Thread: the loop's, or any
    // before it runs.
    void set_rules(std::shared_ptr<const AccessRules> rules, uint64_t version);
    // The same for one client, whose subscription was made while they changed.
    void look_again(Client& client);
    // The version that is in force. Thread: any.
    [[nodiscard]] uint64_t rules_version() const {
        return rules_version_.load(std::memory_order_acquire);
    }

    // Runs `task` on the loop. Thread: any.
    void post(Task task);

    // Limits for what happens from now on; a connection keeps what its CONNACK said.
    // Thread: the loop's.
    void reconfigure(const FrontEndOptions& options);
    // A socket that another loop accepted. Thread: the loop's.
    void adopt(AcceptedSocket accepted);
    // Ends the clients with the largest buffers and queues until about so much is given back.
    // Thread: the loop's.
    void shed(uint64_t bytes);

    // Tells every client why and ends it; for shutdown. Thread: the loop's.
    void disconnect_all(mqtt::ReasonCode reason, const char* text);
    // The same for so many of them, others with each call. Thread: the loop's.
    void disconnect_some(std::size_t count, mqtt::ReasonCode reason, const char* text);
    // Thread: any.
    [[nodiscard]] std::size_t clients() const {
        return client_count_.load(std::memory_order_relaxed);
    }
    void stop_listening();

    // Of LoopHooks:
    void on_wakeup() override;
    void on_mail() override;
    void before_poll() override;
    void after_poll() override;
    void on_tick(std::chrono::nanoseconds now) override;

    // Of ConnectionHandler:
    void on_open(Connection& connection) override;
    std::size_t on_bytes(Connection& connection, ByteView bytes) override;
    [[nodiscard]] bool will_consume(Connection& connection) override;
    void on_writable(Connection& connection) override;
    void on_secured(Connection& connection, std::chrono::nanoseconds took) override;
    void on_write_stalled(Connection& connection) override;
    void on_closed(Connection& connection, EndCause cause) override;

    // Of LoopSink:
    void on_retained(const cluster::RetainedPage& page) override;
    bool on_publishes(cluster::PublishBatch& batch) override;
    void on_taken(const cluster::TakenBatch& batch) override;
    void on_answer(uint64_t token, const cluster::Answer& answer) override;
    void on_deliveries(const cluster::DeliveryBatch& batch) override;
    void on_shared(const cluster::SharedDelivery& delivery) override;
    void on_let_go(const cluster::LetGoRequest& request) override;
    void on_backlog(const cluster::BacklogNotice& notice) override;
    void on_shown(uint64_t token) override;
    void on_receipt(uint64_t token) override { order_->on_receipt(token); }
    void on_outbox(const cluster::OutboxReport& report) override { order_->on_outbox(report); }
    void on_credit() override;
    void on_moved(ShardId shard) override;
    void end_memory_sessions() override;

  private:
    struct Waiting {
        uint32_t slot = 0;
        uint32_t generation = 0;
    };

    // What became of an attempt to authenticate. `method`: none when no method knew what was shown.
    struct Attempt {
        std::string username;  // as the client gave it, like its id
        std::string client_id;
        PeerAddress peer;
        uint16_t listener = 0;
        std::optional<AuthMethod> method;
        const char* why = "";
        LoopTime since{0};
        AttemptMark mark;
    };
    // Of a client that shows something now; what became of it is still open.
    [[nodiscard]] Attempt attempt_of(Client& client, const AuthenticateRequest& request) const;
    // SCRAM, in CONNECT and AUTH packets.
    [[nodiscard]] AuthOutcome begin_exchange(Client& client, const AuthenticateRequest& request);
    [[nodiscard]] AuthOutcome end_exchange(Client& client, const AuthenticateRequest& request);
    // `proof`: null for an anonymous client. It may be banned nevertheless, or connect too often.
    [[nodiscard]] AuthOutcome let_in(Client& client, const Attempt& attempt,
                                     std::unique_ptr<const Proof> proof);
    // Asked for the name that a client gives, before its password is looked at, and for the one
    // that it proved.
    [[nodiscard]] bool on_ban_list(const Attempt& attempt, std::string_view user);
    [[nodiscard]] bool allows_anonymous(uint16_t listener) const {
        return listener < options_.anonymous_at.size() && options_.anonymous_at[listener];
    }
    // Whether this user of this address failed too often lately.
    [[nodiscard]] bool banned(const Attempt& attempt);
    void log_refusal(const Attempt& attempt, const char* why) const;
    [[nodiscard]] AuthOutcome turn_away(const Attempt& attempt, mqtt::ReasonCode reason);
    [[nodiscard]] AuthOutcome check_password(Client& client, Attempt attempt, PasswordCheck check);
    void on_password_checked(Waiting who, const Attempt& attempt,
                             std::unique_ptr<const Proof> proof);
    [[nodiscard]] AuthOutcome ask_hook(Client& client, const Attempt& attempt,
                                       const AuthenticateRequest& request);
    void on_hook_answered(Waiting who, const Attempt& attempt, HookVerdict verdict);
    // The answer to a client that waited for it; it may be gone.
    void settle(Waiting who, const AuthOutcome& outcome);
    void end_expired(Client& client);
    // Ends those whose credentials the present chain would not take any more, and who are banned.
    void end_withdrawn();
    // The certificate or key that it has shown does not count any more.
    [[nodiscard]] bool was_withdrawn(const Connection& connection) const;

    // Gives the message a trace if it is its turn; its properties are in `place` then.
    [[nodiscard]] bool begin_trace(mqtt::MessageView& message, std::string& place);
    // Whether the receiver of traces is to be told of a message with these properties.
    [[nodiscard]] bool exported(std::string_view properties) const;
    // Of a client that is gone: what was not answered never will be.
    void end_spans(Client& client);
    void receive();
    // Tells groups whose member had no room that it has some again.
    void tell_room();
    void end_turn();
    void watch_deadline(Client& client);
    void forget_if_over(Client& client);
    void update_metrics();
    // False when the client has to wait for its rate; it is resumed by a tick.
    [[nodiscard]] bool take_rate(Client& client, std::size_t bytes);
    void return_rate(Client& client, std::size_t bytes);
    // The same for the rates of its user and its listener.
    [[nodiscard]] bool take_share(Client& client, std::size_t bytes);
    [[nodiscard]] static SharedBudgets::Publish share_of(Client& client, std::size_t bytes);
    void resume_over_share();
    // What the limits of its listener and its address say to a CONNECT.
    [[nodiscard]] mqtt::ReasonCode admit(Client& client, const Connection& connection);
    void end_over_rate();
    [[nodiscard]] PublishVerdict deny(Client& client, const InboundPublish& publish);
    [[nodiscard]] PublishVerdict refuse(Client& client, const InboundPublish& publish,
                                        mqtt::ReasonCode reason);
    // Of a PUBLISH that is refused.
    void free_identifier(Client& client, const InboundPublish& publish);
    // Such a PUBLISH is not judged: it waits, or is refused when the lease stays away (G9, G10).
    [[nodiscard]] PublishVerdict without_lease(Client& client, const InboundPublish& publish);
    void watch_lease();
    // Notes that the client's PUBLISH waits until `list` is resumed.
    void throttle(Client& client, std::vector<Waiting>& list, LimitLabel limit);
    void end_noted();
    void look_again();
    [[nodiscard]] bool memory_is_short(Client& client);
    // Sockets without a session, and what they sent; false: one too many.
    [[nodiscard]] bool enter_unauthenticated(Client& client);
    void hold_unauthenticated(Client& client, std::size_t bytes);
    void leave_unauthenticated(Client& client);
    void resume_busy(std::vector<Waiting>& waiting);
    // Has the bytes that were left unconsumed presented again, in this turn or the next.
    static void present_again(Connection& connection);
    void log_end(Client& client, const CloseCause& cause);

    EventLoop& loop_;
    FrontEndOptions options_;
    NodeStatus& status_;
    MetricsShard& metrics_;
    Log log_;
    LimitLog limit_log_{log_};
    RetainedWatch retained_watch_;
    ChannelContext context_;
    ChannelCounters reported_;
    NetCounters reported_net_;
    std::chrono::nanoseconds reported_busy_{0};
    AccessDesk access_;
    std::atomic<uint64_t> rules_version_{0};
    std::size_t look_at_ = 0;  // the slot that look_again() goes on with
    bool looks_again_ = false;
    struct Ending {
        Waiting who;
        mqtt::ReasonCode reason = mqtt::ReasonCode::NotAuthorized;
        const char* text = "";
    };
    std::vector<Ending> ending_;          // at the end of the turn
    std::optional<LoopTime> away_since_;  // this node lacks a lease
    bool leased_ = false;                 // it had both after the bytes at hand were read
    PublishPacer pacer_{*this, metrics_};
    MemoryQueues memory_queues_{*this, status_.queue_memory, metrics_};
    LocalSubscriptions local_;
    std::unique_ptr<cluster::LoopPort> port_;
    std::unique_ptr<OrderDesk> order_;
    std::unique_ptr<PublishDesk> publishes_;
    std::unique_ptr<SessionDesk> sessions_;
    std::unique_ptr<RetainedDesk> retained_;
    std::unique_ptr<SubscriptionDesk> subscriptions_;
    std::vector<std::unique_ptr<Listener>> listeners_;

    std::vector<std::unique_ptr<Client>> clients_;
    std::vector<uint32_t> free_slots_;
    std::size_t next_away_ = 0;  // the slot that disconnect_some() goes on with
    uint32_t next_generation_ = 1;
    std::atomic<std::size_t> client_count_{0};
    std::vector<std::unique_ptr<Client>> over_;  // freed at the end of the turn

    std::vector<Waiting> busy_;       // for credit, or a lease
    std::vector<Waiting> over_rate_;  // for their rate
    std::vector<Waiting> over_share_;
    std::vector<Waiting> over_memory_;
    PasswordChecks password_checks_;
    TimeWheel wheel_;
    struct NoRoom {
        Waiting who;
        ShardId shard;
    };
    std::vector<NoRoom> no_room_;
    uint64_t reported_unmatched_ = 0;
    Random trace_ids_;
    static constexpr uint32_t kTimedOneIn = 127;  // a prime: not always the same of a batch
    uint32_t until_timed_ = kTimedOneIn;
    LoopTime now_{0};
    LoopTime last_sweep_{0};
    std::optional<std::chrono::nanoseconds> mail_since_;   // into the turn; none: not looked yet
    static constexpr std::size_t kScratchKept = 64 << 10;  // a larger one ends with its turn
    std::vector<std::byte> scratch_;
    Mailbox<Task> tasks_;
    std::vector<Task> taken_tasks_;
};

}  // namespace quorate::broker
