// One client: its connection, its channel, and what the front-end knows of its session. It is the
// channel's host: whatever the channel asks for is carried out here or passed to the front-end.
//
// Thread: the loop's. Owner: the front-end, by slot; it lives from the accept of the socket until
// the connection is closed and its session detached.
// Errors: the channel's; the front-end logs and counts them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/access/access_rules.h"
#include "broker/auth/principal.h"
#include "broker/auth/scram.h"
#include "broker/frontend/connection_order.h"
#include "broker/frontend/publish_pacer.h"
#include "broker/mqtt/channel.h"
#include "broker/mqtt/host.h"
#include "broker/net/connect_limiter.h"
#include "broker/net/connection.h"
#include "broker/tracing/span_exporter.h"
#include "cluster/exchange/traffic.h"
#include "cluster/shard/actions.h"
#include "proto/base/ids.h"

namespace quorate::broker {

class FrontEnd;

class Client final : public ChannelHost {
  public:
    Client(FrontEnd& front_end, Connection& connection, uint32_t slot, uint32_t generation,
           LoopTime now);
    ~Client() override;

    [[nodiscard]] Channel& channel() { return channel_; }
    // Null when the socket is gone and only the session's end is awaited.
    [[nodiscard]] Connection* connection() { return connection_; }
    void connection_gone() { connection_ = nullptr; }
    [[nodiscard]] uint32_t slot() const { return slot_; }
    [[nodiscard]] uint32_t generation() const { return generation_; }
    // Who published, for No Local: mqtt::publisher_of.
    [[nodiscard]] uint64_t publisher() const { return publisher_; }
    [[nodiscard]] ConnectionRef ref() const;
    [[nodiscard]] std::string_view client_id() const { return channel_.client_id(); }
    [[nodiscard]] PaceAccount& pace_account();
    // Null: it was never held.
    [[nodiscard]] const PaceAccount* paced() const {
        return extras_ ? extras_->pace.get() : nullptr;
    }
    // Who it is, for access rules; an anonymous one until it is authenticated. Address and
    // certificate are unknown once the socket is gone.
    [[nodiscard]] Principal principal() const;
    // After the channel has taken `input`: whether this connection's acknowledgements may be
    // gathered, see Connection::gather_input().
    void weigh_input(ByteView input);

    // Of ChannelHost:
    std::byte* prepare(std::size_t size) override;
    void commit(std::size_t size) override;
    std::size_t output_bytes() const override;
    ByteView unread() const override;
    void answer_awaited() override;
    void await_drain() override;
    void close(const CloseCause& cause) override;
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
    bool reads_output() const override;
    void on_dropped(DropCause cause, uint64_t count) override;
    void on_backlog(DropCause cause) override;
    void on_evicted(DropCause cause, uint64_t lost) override;
    void on_sent(const mqtt::PublishFields& publish) override;
    bool may_receive(std::string_view topic) override;
    void on_filter_refused(std::string_view filter) override;

  private:
    friend class ClientReader;
    friend class FrontEnd;
    friend class SessionDesk;
    friend class SubscriptionDesk;
    friend class RetainedDesk;
    friend class PublishDesk;
    friend class OrderDesk;
    friend class AccessDesk;

    struct Exchange {
        ScramExchange scram;
        std::string client_id;  // as it was asked for
    };
    // What only some clients have.
    struct SharedMembership {
        std::string filter;  // "$share/name/filter"
        ShardId shard;
        uint64_t group_hash = 0;  // hash64 of "name/filter"
        uint32_t subscription_id = 0;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        bool retain_as_published = false;
    };
    struct OpenSpan {
        uint32_t ticket = 0;  // see InboundPublish
        MessageSpan span;
    };
    // Null: it is no member.
    [[nodiscard]] const SharedMembership* membership(uint64_t group_hash) const;
    struct Extras {
        std::vector<SharedMembership> memberships;
        std::vector<cluster::AckItem> acks;  // of this turn, for the session's shard
        uint64_t received = 0;   // bytes of numbered deliveries, as cluster::Want counts them
        uint64_t granted = 0;    // so many was the shard told to send at most
        uint64_t largest = 0;    // of these deliveries
        std::string will_topic;  // while access rules can take the right to it away
        AccessKinds will_kind = 0;
        std::vector<OpenSpan> spans;  // of its publishes that wait for their answers
        std::unique_ptr<PaceAccount> pace;
        uint64_t acks_sent = 0;  // to its shard, on this connection
        LoopTime held_since{0};  // see held_
    };
    Extras& extras();
    // Since when the PUBLISH that is taken `now` has waited, for its timeout (G10).
    [[nodiscard]] LoopTime waits_since(LoopTime now) const {
        return held_ ? extras_->held_since : now;
    }

    FrontEnd& front_end_;
    Connection* connection_;
    uint32_t slot_;
    uint32_t generation_;
    ShardId shard_;
    SessionId session_;
    Epoch epoch_;
    uint64_t publisher_ = 0;
    uint64_t attach_token_ = 0;           // of the Attach whose answer is awaited
    uint32_t unauthenticated_bytes_ = 0;  // received before CONNACK and not yet used
    LoopTime opened_at_;
    ConnectionOrder order_;
    TokenBucket rate_;                      // of its messages
    std::chrono::nanoseconds bytes_at_{0};  // until then its bytes have used up their rate
    std::vector<std::string> filters_;      // of its own subscriptions on this loop
    std::unique_ptr<Extras> extras_;
    std::unique_ptr<Exchange> exchange_;  // while it authenticates by SCRAM
    std::unique_ptr<const Proof> proof_;  // null: anonymous, or not authenticated yet
    bool attach_pending_ : 1 = false;     // the answer is awaited
    bool attached_ : 1 = false;           // a Detached is owed
    bool durable_ : 1 = false;
    bool acks_staged_ : 1 = false;
    bool want_staged_ : 1 = false;
    bool want_again_ : 1 = false;    // ... as Want::again
    bool gap_asked_ : 1 = false;     // numbers are missing and were asked for
    bool busy_ : 1 = false;          // waits for credit
    bool held_ : 1 = false;          // its input has waited for a lease
    bool replay_waits_ : 1 = false;  // retained messages, for room
    bool closed_ : 1 = false;        // the channel asked for the end
    bool detaching_ : 1 = false;     // Detached is on its way to the shard
    bool close_when_detached_ : 1 = false;
    bool partly_ : 1 = false;  // some subscription here matches more than it may have
    bool has_will_ : 1 = false;
    bool will_denied_ : 1 = false;  // since access rules changed
    bool counted_unauthenticated_ : 1 = false;
    bool counted_connected_ : 1 = false;
    bool counted_address_ : 1 = false;
    uint8_t lone_pubacks_ = 0;  // in a row, each read alone; see weigh_input()
    mqtt::ProtocolVersion counted_version_ = mqtt::ProtocolVersion::V311;
    std::optional<DetachHow> detach_when_attached_;
    Channel channel_;  // last: it may call its host from its constructor on
};

}  // namespace quorate::broker
