// One client: its transport, its channel, and what the front-end knows of its session. It is the
// channel's host: whatever the channel asks for is carried out here or passed to the front-end.
//
// Thread: the loop's. Owner: the front-end, by slot; it lives from the opening of its transport
// until that is closed and its session detached.
// Errors: the channel's; the front-end logs and counts them.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "broker/access/access_rules.h"
#include "broker/auth/principal.h"
#include "broker/frontend/client_policy.h"
#include "broker/frontend/client_transport.h"
#include "broker/frontend/connection_order.h"
#include "broker/frontend/denied_clients.h"
#include "broker/frontend/hooked_filters.h"
#include "broker/frontend/publish_pacer.h"
#include "broker/frontend/worker_state.h"
#include "broker/mqtt/channel.h"
#include "broker/mqtt/host.h"
#include "broker/net/connect_limiter.h"
#include "broker/queues/queue_rules.h"
#include "broker/tracing/span_exporter.h"
#include "cluster/port/loop_port.h"
#include "proto/base/ids.h"

namespace quorate::cluster {
enum class DisconnectCause : uint8_t;
}

namespace quorate::broker {

class FrontEnd;
class TenantUsage;

// Names a client across turns: slots are reused, generations are not.
struct ClientKey {
    uint32_t slot = 0;
    uint32_t generation = 0;
    auto operator<=>(const ClientKey&) const = default;
};

// What became of a delayed message or a command.
struct EnvelopeResult {
    enum class Kind : uint8_t {
        Accepted,
        Invalid,
        Denied,
        NoSuchClient,
        Full,
        Unknown,  // It may or may not have been accepted.
        // The last three are of an accepted command whose caller waits.
        Delivered,
        Dropped,
        NotYet,
    };
    Kind kind = Kind::Accepted;
    std::string text{};  // why it has failed, or the ID of an accepted delayed message

    [[nodiscard]] mqtt::ReasonCode code() const;
};

// The state of a client, grouped by the one handler that writes it. Any handler may read it.

// Written by SessionDesk.
struct SessionState {
    SessionId id;
    Epoch epoch;
    uint64_t attach_token = 0;  // of the Attach whose answer is awaited
    ShardId shard;
    std::optional<DetachHow> detach_when_attached;
    bool attach_pending : 1 = false;  // the answer is awaited
    bool attached : 1 = false;        // a Detached is owed
    bool durable : 1 = false;
    bool acks_staged : 1 = false;
    bool want_staged : 1 = false;
    bool want_again : 1 = false;  // ... as Want::again
    bool gap_asked : 1 = false;   // numbers are missing and were asked for
    bool detaching : 1 = false;   // Detached is on its way to the shard
    bool woken : 1 = false;       // by GatewayAttach::Wake
    bool resumed : 1 = false;     // the session had subscriptions at CONNECT
};

// Written by PayloadScheduler.
enum class PayloadTurn : uint8_t { None, Waits, Called };

// Written by Authenticator.
struct AuthState {
    std::unique_ptr<const Proof> proof;  // null: anonymous, or not authenticated yet
};

// Written by Admission.
struct RateState {
    TokenBucket messages;
    std::chrono::nanoseconds bytes_at{0};  // until then its bytes have used up their rate
    uint32_t unauthenticated_bytes = 0;    // received before CONNACK and not yet used
    bool busy = false;                     // waits for credit
    bool held : 1 = false;                 // its input has waited for a lease
    bool catching_up : 1 = false;          // it is above its rate after a delay of the server's
    bool of_tenant : 1 = false;            // it has Extras::tenant_usage
    bool counted_tenant : 1 = false;       // among that one's connections
    bool counted_unauthenticated = false;
    bool counted_address = false;
};

// Written by SubscriptionDesk.
struct SubscriptionState {
    std::vector<std::string> filters;  // of its own subscriptions on this loop
    bool partly = false;               // some subscription here matches more than it may have
};

// Written by AccessDesk.
struct AclState {
    bool will_denied = false;  // since access rules changed
};

// Written by RetainedDesk.
struct ReplayState {
    bool waits : 1 = false;          // retained messages, for room
    bool holds : 1 = false;          // live messages; written by LiveHolds
    bool reads_history : 1 = false;  // written by HistoryReplayer
};

// Written by FrontEnd.
struct LifecycleState {
    bool closed : 1 = false;  // the channel asked for the end
    bool close_when_detached : 1 = false;
    bool counted_connected : 1 = false;
    bool sent_away : 1 = false;  // by a drain, a shutdown or a rebalance
    bool stays : 1 = false;      // a rebalance leaves it alone; written by Client
    std::optional<cluster::DisconnectCause> end_cause;  // written by Client; see end_reason.h
};

class Client : public ChannelHost {
  public:
    // What only some clients have.
    struct SharedMembership {
        std::string filter;  // "$share/name/filter"
        ShardId shard;
        uint64_t group_hash = 0;  // hash64 of "name/filter"
        uint32_t subscription_id = 0;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        bool retain_as_published = false;
        uint16_t window = 0;  // as the group was told
    };
    struct OpenSpan {
        uint32_t ticket = 0;  // see InboundPublish
        MessageSpan span;
    };
    // Its queue rule, as of `rules`.
    struct Quota {
        std::shared_ptr<const QueueRules> rules;
        QueueMatch match;
    };
    struct Extras {
        std::vector<SharedMembership> memberships;
        std::vector<cluster::AckItem> acks;  // of this turn, for the session's shard
        uint64_t received = 0;   // bytes of numbered deliveries, as cluster::Want counts them
        uint64_t granted = 0;    // so many was the shard told to send at most
        uint64_t largest = 0;    // of these deliveries
        std::string will_topic;  // as the client gave it; access rules can take the right away
        AccessKinds will_kind = 0;
        std::string state_topic;  // of a bridge that connected without its will
        PayloadTurn payload_turn = PayloadTurn::None;
        std::unique_ptr<Denials> denials;
        std::unique_ptr<HookedFilters> hooked_filters;
        std::vector<OpenSpan> spans;  // of its publishes that wait for their answers
        std::unique_ptr<PaceAccount> pace;
        std::unique_ptr<Quota> quota;
        std::unique_ptr<WorkerState> worker;
        std::unique_ptr<std::map<PacketId, std::string>> answer_texts;  // until they are sent
        std::shared_ptr<const mqtt::Mount> mount;  // of its tenant or listener; by Authenticator
        std::shared_ptr<TenantUsage> tenant_usage;
        uint64_t acks_sent = 0;              // to its shard, on this connection
        LoopTime acks_since{0};              // of the oldest in `acks`
        LoopTime held_since{0};              // see RateState::held
        LoopTime catching_up_since{0};       // see RateState::catching_up
        LoopTime takes_shared_until{0};      // see SharedDeliveries::has_room()
        LoopTime takeover_delayed_until{0};  // see Admission::takeover_too_fast()
    };

    Client(FrontEnd& front_end, ClientKey key, ClientPolicy policy = {});

    [[nodiscard]] Channel& channel() { return channel_; }
    [[nodiscard]] const Channel& channel() const { return channel_; }
    // By the queue rules that are in force now.
    [[nodiscard]] QueueMatch quota();
    // Null when the connection is gone and only the session's end is awaited.
    [[nodiscard]] ClientTransport* transport() const { return transport_; }
    void set_transport(ClientTransport* bound) { transport_ = bound; }
    [[nodiscard]] ClientPolicy policy() const { return policy_; }
    [[nodiscard]] bool has_will() const { return has_will_; }
    // For how long its will is held if the node sends it away; 0: not at all.
    [[nodiscard]] uint32_t planned_will_delay_s() const;
    // Its PUBLISH has to wait; `by_rate`: for the rate of its user or listener.
    virtual void on_throttled(bool /*by_rate*/) {}
    // It comes before the channel answers that PUBLISH, or after it for a caller without a session
    // who waits for the end of a command.
    virtual void on_envelope(uint32_t ticket, PacketId packet_id, const EnvelopeResult& result);
    // Null unless it has a transport, and that is an InternalClient.
    [[nodiscard]] InternalClient* internal_transport() const {
        return transport_ != nullptr ? transport_->internal() : nullptr;
    }
    [[nodiscard]] ClientKey key() const { return key_; }
    [[nodiscard]] uint32_t slot() const { return key_.slot; }
    [[nodiscard]] LoopTime opened_at() const { return opened_at_; }
    // Who published, for No Local: mqtt::publisher_of.
    [[nodiscard]] uint64_t publisher() const { return channel_.publisher(); }
    [[nodiscard]] ConnectionRef ref() const;
    [[nodiscard]] std::string_view client_id() const { return channel_.client_id(); }
    // Null: it belongs to no tenant, or is not authenticated yet.
    [[nodiscard]] const mqtt::Mount* tenant() const {
        const mqtt::Mount* const own = mount();
        return own != nullptr && !own->tenant().empty() ? own : nullptr;
    }
    // Null: the same.
    [[nodiscard]] TenantUsage* tenant_usage() const {
        return rate.of_tenant ? extras_->tenant_usage.get() : nullptr;
    }
    [[nodiscard]] PaceAccount& pace_account();
    // Null: it was never held.
    [[nodiscard]] const PaceAccount* paced() const {
        return extras_ ? extras_->pace.get() : nullptr;
    }
    // Who it is, for access rules; an anonymous one until it is authenticated. Address and
    // certificate are unknown once the transport is gone.
    [[nodiscard]] Principal principal() const;
    // After the channel has taken `input`: whether this connection's acknowledgements may be
    // gathered, see ClientTransport::gather_input().
    void weigh_input(ByteView input);
    // Before the input is processed; see ClientTransport::input_may_wait().
    void note_patient_input(ByteView input);
    // Before the connection is ended for a cause that the channel cannot tell. The first one holds.
    void note_end(cluster::DisconnectCause cause) {
        if (!lifecycle.end_cause) lifecycle.end_cause = cause;
    }
    // Allocates them at the first call.
    Extras& extras();
    [[nodiscard]] bool has_extras() const { return extras_ != nullptr; }
    // Null: it has none.
    [[nodiscard]] HookedFilters* hooked_filters() const {
        return extras_ != nullptr ? extras_->hooked_filters.get() : nullptr;
    }
    // Null: it works for no declared queue.
    [[nodiscard]] WorkerState* worker() const {
        return extras_ != nullptr ? extras_->worker.get() : nullptr;
    }
    // Null: nothing was denied on this connection.
    [[nodiscard]] const Denials* denials() const {
        return extras_ != nullptr ? extras_->denials.get() : nullptr;
    }
    [[nodiscard]] std::span<const SharedMembership> memberships() const {
        return extras_ ? extras_->memberships : std::span<const SharedMembership>();
    }
    // Empty: it has no will.
    [[nodiscard]] std::string_view will_topic() const {
        return extras_ ? std::string_view(extras_->will_topic) : std::string_view();
    }
    // Since when the PUBLISH that is taken `now` has waited, for its timeout (G10).
    [[nodiscard]] LoopTime waits_since(LoopTime now) const {
        return rate.held ? extras_->held_since : now;
    }

    // Of ChannelHost:
    std::byte* prepare(std::size_t size) override;
    void commit(std::size_t size) override;
    bool takes_shared() const override;
    void append_shared(const SharedBytes& bytes) override;
    std::size_t output_bytes() const override;
    OutputLoad output_load() const override;
    ByteView unread() const override;
    void answer_awaited() override;
    void await_drain() override;
    void on_ending(const CloseCause& cause, DetachHow how) override;
    void close(const CloseCause& cause) override;
    const mqtt::Mount* mount() const final { return extras_ ? extras_->mount.get() : nullptr; }
    std::string make_client_id() override;
    AuthOutcome authenticate(const AuthenticateRequest& request) override;
    void attach(const AttachRequest& request) override;
    void detach(DetachHow how, std::optional<uint32_t> new_expiry_seconds,
                MessageNumber highest_written) override;
    PublishVerdict publish(const InboundPublish& publish) override;
    void release(PacketId packet_id) override;
    bool may_subscribe() override;
    void subscribe(SubscribeRequest&& request) override;
    void unsubscribe(UnsubscribeRequest&& request) override;
    void acknowledge(MessageNumber number, AckKind kind, uint64_t shared_ticket) override;
    void window_open() override;
    void watch_window() override;
    void on_window_resized() override;
    uint16_t window_min() const override;
    void on_refusal(mqtt::ReasonCode reason, std::string_view reason_string) override;
    bool reads_output() const override;
    void on_dropped(DropCause cause, uint64_t count) override;
    void on_queue_refused(DropCause cause) override;
    void on_backlog(DropCause cause) override;
    void on_evicted(DropCause cause, uint64_t lost) override;
    void on_sent(const mqtt::PublishFields& publish) override;
    uint32_t on_sampled(const mqtt::MessageView& message) override;
    void on_direct(const DirectMessage& message) override;
    bool may_receive(const mqtt::MessageView& message) override;
    Clearance clear(const mqtt::MessageView& message, bool next) override;
    [[nodiscard]] Clearance clear_parked(const mqtt::MessageView& message) override;
    bool check_fails(std::string_view topic) override;
    void on_crowded(ShardId rule_shard, uint64_t publisher) override;
    bool awaits_will(const mqtt::MessageView& will) override;
    void on_filter_refused(std::string_view filter, mqtt::ReasonCode reason) override;
    void on_filter_invalid(std::string_view filter) override;
    void on_publish_skipped(const mqtt::MessageView& message, mqtt::ReasonCode reason,
                            const char* why) override;
    void on_connect_unfit(const AuthenticateRequest& request) override;
    const char* quota_cause() override;
    std::string take_answer_text(PacketId packet_id) override;
    bool delays_wills() const override;

    SessionState session;
    ConnectionOrder order;
    AuthState auth;
    RateState rate;
    // The small members below fill its padding: an idle connection has a memory budget.
    [[no_unique_address]] SubscriptionState subscriptions;
    AclState acl;
    ReplayState replay;
    LifecycleState lifecycle;

  private:
    ClientPolicy policy_;
    bool has_will_ : 1 = false;
    uint8_t lone_pubacks_ : 7 = 0;  // in a row, each read alone; see weigh_input()
    FrontEnd& front_end_;
    ClientTransport* transport_ = nullptr;
    ClientKey key_;
    LoopTime opened_at_;
    std::unique_ptr<Extras> extras_;
    Channel channel_;  // last: it may call its host from its constructor on
};

}  // namespace quorate::broker
