// One session: what a shard remembers for a Client Identifier.
//
//            Attach (new)                     Detached, NodeDown
//   (none) ───────────────► attached ─────────────────────────────► away
//              ▲              │   ▲  Attach: waits, holder lets go    │ │
//              │   Detached + │   │  (LetGo repeated), then resumed   │ │ expiry, clean start,
//              │   waiting    ▼   │                                   │ ▼ administrator
//              └────────── waiting Attach ◄───────── Attach ──────────┘ ended
//
// A durable session outlives its connection and owns a queue, subscriptions and received ids. A
// bound one (expiry 0 when made) is an attachment record and a will; the rest lives on the loop.
// Which of the two it is never changes. A session that ends while its will is held leaves a bound
// one without a connection, which has nothing but that will.
//
// Session (112 bytes) and DurableState (160) fill their size classes: what only some sessions have
// belongs behind a pointer.
//
// Thread: the shard's worker. Owner: SessionTable.
// Spec: MQTT 5 §3.1.2.4 (Clean Start), §3.1.2.5 (Will), §3.1.2.11.2 (Session Expiry Interval),
// §4.1; rules.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/mutants.h"
#include "cluster/sessions/gateway_request.h"
#include "cluster/sessions/message_store.h"
#include "cluster/sessions/queue.h"
#include "cluster/sessions/queue_limits.h"
#include "cluster/topics/replay.h"
#include "cluster/topics/selector.h"
#include "proto/base/compact_string.h"
#include "proto/base/compact_vector.h"
#include "proto/base/heap_optional.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "proto/base/sorted_blocks.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/types.h"

namespace quorate::cluster {

inline constexpr std::string_view kConnectorIdPrefix = "$connector/";

struct Will {
    BodyId body;
    uint32_t bytes = 0;
    uint32_t delay_s = 0;
    ShardId target;                    // shard of its topic
    std::optional<uint32_t> expiry_s;  // of the message, from the moment it is published
    uint8_t qos = 0;
    uint32_t later_s = 0;  // see WillRequest
};

// An Attach that waits for the holder to let go. The lane and number are where its answer goes.
struct WaitingAttach {
    Incarnation lane_incarnation;
    uint16_t lane_producer = 0;
    uint8_t lane_class = 0;
    CommandNumber number;
    uint64_t token = 0;
    mqtt::ProtocolVersion version = mqtt::ProtocolVersion::V5;
    bool clean_start = false;
    uint32_t expiry_s = 0;
    uint16_t receive_maximum = 0;
    ConnectionRef connection;
    std::optional<Will> will;
    std::optional<QueueLimits> queue_limits;
    std::optional<GatewayRequest> gateway;
    ClusterTime deadline;
    std::string facts;  // as ClientFacts::write; empty: none

    [[nodiscard]] bool wakes() const { return gateway && gateway->wake; }
};

// It fills a size class of 48 bytes.
struct Attachment {
    [[no_unique_address]] ConnectionRef connection;  // the next five fit into its padding
    uint16_t receive_maximum = 0;
    bool session_present : 1 = false;  // as answered
    bool replaced_will : 1 = false;    // as answered
    // The session's will is the one that was cancelled: it counts only if this client turns out to
    // have been refused.
    bool earlier_will : 1 = false;
    bool listed_online : 1 = false;  // it has a message below $events/online/
    uint64_t token = 0;              // of the Attach, to answer it again
    uint64_t announced_as = 0;       // the `sequence` of its `connected` event; 0: it has none
    uint64_t acknowledged = 0;       // messages. Memory only: apply() decides nothing by it
};

struct Subscription {
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool no_local = false;
    bool retain_as_published = false;
    mqtt::RetainHandling retain_handling = mqtt::RetainHandling::Send;
    uint32_t id = 0;
    uint16_t share = 0;  // of "$share" filters: what queue entries name; never 0 for them
    // Made for a session that may sleep. Its route has at least QoS 1 from the start, so that
    // acknowledged publishes are committed for a sleeper, and sleep changes no route.
    bool may_sleep = false;
    bool own_copy : 1 = false;  // see SubscriptionRequest
    // It stores a tenant's message only if the session's grant covers that tenant.
    bool needs_grant : 1 = false;

    // The matching subscriptions of a session share a copy of a message if they agree in this.
    [[nodiscard]] uint32_t copy_key() const { return own_copy ? id : 0; }
    bool operator==(const Subscription&) const = default;

    [[nodiscard]] mqtt::QoS route_qos() const {
        return may_sleep && qos == mqtt::QoS::AtMostOnce ? mqtt::QoS::AtLeastOnce : qos;
    }
};

// Flow control of a durable session (G11). Below ShardRules::FlowControl it stays as it is made.
struct SessionFlow {
    HeapOptional<QueueLimits> limits;  // by a rule; none: the shard's
    uint64_t dropped = 0;              // by limits and budgets, since the session began
    uint64_t confirmed = 0;            // of those, the ones that a client is known to have heard of
    uint64_t reported = 0;      // and the ones in the last CONNACK, which may not have arrived
    ClusterTime offline_since;  // 0: attached, or not known
    uint32_t cap = 0;      // a `reject` queue above a node's budget takes no more messages; 0: none
    bool evicted = false;  // until the next connection

    // The client has sent something that shows that it has read its CONNACK.
    void confirm_report() { confirmed += std::exchange(reported, 0); }
    // See QueueLimits::partition.
    [[nodiscard]] bool takes(std::string_view topic) const {
        return !limits || limits->partitions == 1 || in_partition(topic);
    }
    [[nodiscard]] Selector selector() const {
        return limits ? Selector::of_partition(limits->partition, limits->partitions) : Selector();
    }
    // See QueueLimits::queue_qos0.
    [[nodiscard]] bool promotes(mqtt::QoS subscribed) const {
        return limits && limits->queue_qos0 && subscribed != mqtt::QoS::AtMostOnce;
    }
    // See QueueLimits::history_age_s.
    [[nodiscard]] bool is_history() const { return limits && limits->history_age_s != 0; }
    // Requires: limits.
    [[nodiscard]] bool in_partition(std::string_view topic) const;
};

template <typename Value>
using FilterMap = SortedMap<CompactString, Value, std::string_view>;

// What a session has once an MQTT-SN client has attached it.
struct GatewayState {
    // Of all topics, each with kTopicOverhead: they have to fit into the answer to an Attach. Both
    // are part of the stored format.
    static constexpr std::size_t kTopicBytesMax = std::size_t{256} << 10U;
    static constexpr std::size_t kTopicOverhead = 16;

    SortedMap<uint16_t, std::string> topics;  // by ID; none is removed or changed
    // Put in force by each CONNECT. It has a body reference apart from that of Session::will.
    std::optional<Will> will;
    CompactString notes;  // of the last GatewayFarewell
    // The ended connection whose loop keeps a DTLS association for the client.
    HeapOptional<ConnectionRef> association;
    ClusterTime sleep_until;   // 0: it is attached, or does not sleep
    uint32_t sleep_s = 0;      // of its last sleep
    uint32_t topic_bytes = 0;  // derived
    uint32_t queued_qos0 = 0;  // derived: open entries of the queue
    bool sleeping = false;     // also while a wake-up has attached it
    // The CONNECT of the present connection ended a sleep, which goes on if that was refused.
    bool sleep_interrupted = false;
    bool transient = false;  // see GatewayRequest

    // False: there is no room. Requires: the ID is free.
    [[nodiscard]] bool add_topic(uint16_t id, std::string_view name);
};

// What only a durable session has.
struct DurableState {
    explicit DurableState(MessageNumber first = MessageNumber(1)) : queue(first) {}

    [[no_unique_address]] SessionQueue queue;  // the next two fit into its padding
    uint16_t next_share = 1;
    uint32_t counted_span = 0;  // see SessionTable::queue_slots()
    SessionFlow flow;
    std::unique_ptr<GatewayState> gateway;
    FilterMap<Subscription> subscriptions;    // by whole filter
    FilterMap<PendingReplay> replays;         // of some of these
    CompactVector<uint16_t> received;         // QoS 2 packet ids until PUBREL, ascending
    SortedMap<uint16_t, std::string> shares;  // number -> whole filter, while entries may name it
};

struct Session {
    SessionId id;
    CompactString client_id;
    CompactString identity;
    uint64_t publisher = 0;  // mqtt::publisher_of, for No Local
    mqtt::ProtocolVersion version = mqtt::ProtocolVersion::V5;
    bool end_on_detach = false;  // an administrator ended it while it was connected
    bool will_held : 1 = false;  // see Detached::hold_will_s
    bool of_tenant : 1 = false;  // see Attach::of_tenant
    bool keeps : 1 = false;      // these two say which lists of SessionTable have it
    bool backlogged : 1 = false;
    uint8_t dirty = 0;  // bits of SessionTable
    uint32_t expiry_s = 0;
    Epoch epoch;
    HeapOptional<Attachment> attachment;
    ClusterTime expires_at;   // while away; 0: never
    ClusterTime will_due_at;  // 0: no will waits for its delay
    ClusterTime takeover_at;  // 0: nobody waits
    ClusterTime purge_at;     // 0: no message of the queue expires
    std::unique_ptr<Will> will;
    std::unique_ptr<WaitingAttach> waiting;
    std::unique_ptr<DurableState> durable;

    [[nodiscard]] bool attached() const { return attachment.has_value(); }
    // The tenant, which is empty if it has none, and the client ID as the client knows it.
    [[nodiscard]] mqtt::TenantName own_name() const {
        const mqtt::TenantName whole{{}, client_id.view()};
        return of_tenant ? mqtt::split_tenant_name(whole.own).value_or(whole) : whole;
    }
    [[nodiscard]] GatewayState* gateway() { return durable ? durable->gateway.get() : nullptr; }
    [[nodiscard]] const GatewayState* gateway() const {
        return durable ? durable->gateway.get() : nullptr;
    }
    [[nodiscard]] bool sleeping() const { return gateway() != nullptr && gateway()->sleeping; }
    // Whether a delivery of QoS 0 is queued: in sleep, and behind those that a sleep has left.
    // Requires: durable.
    [[nodiscard]] bool queues_qos0() const {
        const GatewayState* const state = durable->gateway.get();
        if (state == nullptr) return false;
        if (attached() && mutated(RuleMutant::SleeperLosesQos0)) return false;
        return state->sleeping || (attached() && state->queued_qos0 > 0);
    }
};

// It names a session's client and owner, and is kept to create the session that takes its place.
struct SessionName {
    std::string client_id;
    std::string identity;
    bool of_tenant = false;

    [[nodiscard]] static SessionName of(const Session& session) {
        return {session.client_id, session.identity, session.of_tenant};
    }
};

// The records of a session. Reading checks everything and fails on anything unexpected.
void write_session(RecordWriter& out, const Session& session);
[[nodiscard]] std::unique_ptr<Session> read_session(SessionId id, std::string_view value);

void write_subscription(RecordWriter& out, const Subscription& subscription);
[[nodiscard]] std::optional<Subscription> read_subscription(std::string_view value);

void write_topic_name(RecordWriter& out, std::string_view name);
[[nodiscard]] std::optional<std::string_view> read_topic_name(std::string_view value);

void write_cursor(RecordWriter& out, const Session& session);
[[nodiscard]] bool read_cursor(std::string_view value, Session& session);

void write_received(RecordWriter& out, const DurableState& durable);
[[nodiscard]] bool read_received(std::string_view value, DurableState& durable);

// Subscription Identifiers of one entry; a client that has more that match gets these.
inline constexpr std::size_t kSubscriptionIdsMax = UINT16_MAX;

// A queue entry: how the client shall see the message, and the message or its body's number.
struct EntryRecord {
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool retain = false;
    uint16_t share = 0;
    ClusterTime expires_at;
    uint32_t queued_at_s = 0;  // cluster time
    uint32_t bytes = 0;        // mqtt::counted_size() of the message
    BodyId body;               // 0: inline
    std::vector<uint32_t> subscription_ids;
    std::string_view message;  // flat, when inline
};
// Everything but an inline message, which follows it.
void write_entry_head(RecordWriter& out, const EntryRecord& entry);
[[nodiscard]] bool read_entry(std::string_view value, EntryRecord& entry);

}  // namespace quorate::cluster
