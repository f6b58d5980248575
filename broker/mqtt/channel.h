// `Channel`: the protocol state of one MQTT connection, 3.1, 3.1.1 or 5.0: bytes in, calls of its
// ChannelHost out.
//
//   WaitingConnect ──CONNECT──► Authenticating ──accepted──► Attaching ──session──► Connected
//        │                        │   ▲ AUTH                   │                     │    │
//        │ not CONNECT, malformed,│   └─ Continue              │ refused             │    │
//        let_go() │ late                   │ refused                    │                     │ ▼
//        └──────────────┬─────────┴────────────────────────────┘   DISCONNECT, error,│  LettingGo
//                       ▼                                          lost, disconnect()│    │ answers
//                     Closed ◄───────────────────────────────────────────────────────┴────┘ are in
//
// Closed is final: nothing is read, written or asked any more; only the object's end is missing.
// LettingGo reads and writes nothing either, it waits until every PUBLISH that the host
// called Pending is answered (at most let_go_timeout) and then detaches.
//
// Inbound: on_bytes() takes whole packets from the front of the input. At a packet that has to wait
// (no credit, too many unanswered SUBSCRIBEs) it stops consuming, but looks on past it for
// acknowledgements and PINGREQ, as far as wants_read() allows, so that a client that may not
// publish can still acknowledge. What it looked at is not looked at again when the packet's
// turn comes. PUBACK and PUBREC leave in the order of the PUBLISH packets, per QoS [MQTT-4.6.0-2,
// -3].
//
// Outbound: durable sessions give each message its number and pull by window: deliver(). A session
// of expiry 0 lives here: offer() numbers, sends while the window is open, else keeps in a bounded
// queue. The window holds Receive Maximum unacknowledged messages.
//
// *Thread*: the loop that accepted the socket. *Owner*: the front-end's connection, which is also
// its host. *Errors*: what a client does wrong ends in host.close() with a CloseCause; v5 clients
// are told by CONNACK or DISCONNECT first. No input makes an assertion fail. *Memory*: an idle
// connection costs at most 464 bytes; parts come into being with their first use, and tick() gives
// back those that are empty. *Spec*: MQTT 5.0 §3, §4; MQTT 3.1.1 §3, §4; MQTT 3.1.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/mqtt/adaptive_window.h"
#include "broker/mqtt/encoded_publish.h"
#include "broker/mqtt/flow_control.h"
#include "broker/mqtt/host.h"
#include "broker/mqtt/limits.h"
#include "broker/mqtt/traffic_meter.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/mqtt/decoder.h"
#include "proto/mqtt/encoder.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/packets.h"
#include "proto/mqtt/types.h"

namespace quorate::broker {

class ParkedMessages;
class PendingQueue;
class ReceivedIds;
struct SubscriberFlow;
class TopicAliasesIn;
class TopicAliasesOut;

// A message of a durable session, as its shard sends it. `message.qos` and `message.retain` are
// what the client gets; `message` carries the expiry that remains.
struct Delivery {
    MessageNumber number;
    const mqtt::MessageView* message = nullptr;  // unused when pubrec_known
    bool dup = false;                            // at or below the mark of an earlier connection
    bool pubrec_known = false;                   // PUBREC was committed before: send PUBREL
    bool denied = false;                         // not for this client: settled, and not sent
    std::span<const uint32_t> subscription_ids;
    uint64_t shared_ticket = 0;  // handed back in acknowledge(); 0: none
    PacketId packet_id{};        // 0: 1 + (number mod 65,535)
    bool set_aside = false;      // the host has handed it back: not sent, and not acknowledged
};

enum class DeliverResult : uint8_t {
    Sent,
    Settled,       // written at QoS 0, or the client cannot or may not take it;
                   // acknowledge() was called
    OutOfWindow,   // below or beyond the window: not sent, nothing changed
    NotConnected,  // not in state Connected: not sent, nothing changed
};

// A message for a client whose session lives in the channel, or of QoS 0 for any client.
struct Offer {
    const mqtt::MessageView* message = nullptr;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;  // what this client gets
    bool retain = false;                    // what this client gets
    std::span<const uint32_t> subscription_ids;
    uint64_t shared_ticket = 0;            // handed back in acknowledge(); 0: none
    EncodedPublishCache* cache = nullptr;  // holds `message`, for fan-out; null: encode here
    // encode_message(*message), for fan-out: queues that must wait share it instead of copying.
    const SharedBytes* shared = nullptr;
    bool cleared = false;    // the host has allowed it. Requires: writes_at_once()
    bool refusable = false;  // its publisher awaits the result

    // The pool's block with the message's payload.
    [[nodiscard]] const SharedBytes& payload_in(PayloadPool& pool) const {
        return pool.share(cache != nullptr ? cache->pooled_payload(pool) : message->payload);
    }
};

enum class OfferResult : uint8_t {
    Sent,
    Queued,    // QoS 1 and 2: taken into the session's memory queue
    Dropped,   // by a limit, counted
    Rejected,  // by QueueFull::Reject: its publisher is to be told
};

class Channel {
  public:
    enum class State : uint8_t {
        WaitingConnect,  // nothing but CONNECT is welcome, until connect_timeout
        Authenticating,  // on_authenticated() or the client's AUTH is awaited
        Attaching,       // on_attached() is awaited
        Connected,       // CONNACK with success was sent
        LettingGo,       // told 0x8E; the answers to what it sent are awaited
        Closed,          // final
    };

    // `host` and `context` outlive the channel.
    Channel(ChannelHost& host, ChannelContext& context, LoopTime now);
    ~Channel();
    Channel(const Channel&) = delete;
    Channel& operator=(const Channel&) = delete;

    // the transport
    // `in`: everything received and not yet consumed. Returns how many bytes of its front are done
    // with; the caller drops those and brings the rest again, with more behind it, at the next
    // call. In state Closed or LettingGo all of it is consumed unread.
    [[nodiscard]] std::size_t on_bytes(LoopTime now, ByteView in);
    // False while more input would be of no use: the caller stops reading the socket.
    [[nodiscard]] bool wants_read() const;
    // True when input that on_bytes() left can be consumed by now: the caller calls it again. To be
    // asked after every event; changes only by events.
    [[nodiscard]] bool ready_for_bytes() const;
    // True when on_bytes() left whole packets that will be taken: those behind a CONNECT that is
    // not answered yet, or behind a PUBLISH that waits.
    [[nodiscard]] bool has_packets_left() const { return stalled_ && unread_ != 0 && !ended(); }
    // PUBACK, PUBREC and PUBCOMP of a client inside the process. They pass any input that waits.
    void on_direct_acks(LoopTime now, std::span<const mqtt::Ack> acks);
    // Counts a message of the client. Public for those that do not pass through on_bytes(), which
    // counts the bytes of the others.
    void count_received(const mqtt::MessageView& message, std::size_t bytes) {
        traffic_in_.add(context_.traffic_period, 1, bytes);
        if (--context_.until_sampled == 0) [[unlikely]]
            context_.until_sampled = host_.on_sampled(message);
    }
    void on_transport_closed(LoopTime now);
    // output_bytes() fell below max_output_bytes (or to 0): send what was kept pending.
    void on_output_drained(LoopTime now);
    // The server has made the client wait, so what it has sent meanwhile will come in a burst.
    void note_delay() { catching_up_ = true; }
    [[nodiscard]] bool catching_up() const { return catching_up_; }
    // Credit is there again after PublishVerdict::Busy.
    void resume(LoopTime now);
    // To be called at or after deadline(): closes when the client is late, gives back empty parts.
    void tick(LoopTime now);
    // When tick() has something to do at the latest; changes with every packet, so a caller may
    // look again only when the last answer has passed. None: never.
    [[nodiscard]] std::optional<LoopTime> deadline() const;

    // answers of the host; ignored when the connection has ended
    void on_authenticated(LoopTime now, const AuthOutcome& outcome);
    void on_attached(LoopTime now, const AttachOutcome& outcome);
    // Unknown tickets are ignored.
    void on_published(uint32_t ticket, mqtt::ReasonCode reason, bool held = false);
    // A held answer leaves now (G11). All leave by themselves before the server ends the
    // connection.
    void release_answer(uint32_t ticket);
    void release_answers();
    void on_released(PacketId packet_id, bool found);
    // One code per entry of the request: granted QoS, or 0x80 and above.
    void on_subscribed(PacketId packet_id, std::span<const mqtt::ReasonCode> codes);
    void on_unsubscribed(PacketId packet_id, std::span<const mqtt::ReasonCode> codes);
    // acknowledge(number, Pubrec) is committed: PUBREL leaves. In the order of those calls.
    void on_ack_committed(MessageNumber number);
    // A right that was unknown is known now: what has waited for one asks again.
    void on_cleared(LoopTime now);

    // the server's own will
    // another connection takes the session; v5 is told `reason` (0x8E, or 0x98 by an
    // administrator). After this nothing is read or written.
    void let_go(LoopTime now, mqtt::ReasonCode reason);
    // Ends the connection without a packet. Clients then connect again, while some of them give up
    // after a DISCONNECT or a CONNACK that refuses them. `text` must be static.
    void hang_up(mqtt::ReasonCode reason, const char* text);
    // Ends the connection: v5 is told `reason` (CONNACK before Connected). `text` must be static.
    void disconnect(mqtt::ReasonCode reason, const char* text,
                    std::string_view server_reference = {});

    // messages to the client
    DeliverResult deliver(const Delivery& delivery);
    OfferResult offer(LoopTime now, const Offer& offer);
    // Whether a message with this clearance has to be parked instead of delivered.
    [[nodiscard]] bool must_park(const mqtt::MessageView& message, Clearance clearance) const;
    [[nodiscard]] bool may_park(const mqtt::MessageView& message) const;
    // As deliver(). Requires: may_park().
    DeliverResult park(LoopTime now, const Delivery& delivery);
    // Keeps a place in the window for a message that the host holds back, and later delivers or
    // cancels. Requires: deliver() would take it.
    void reserve(const Delivery& delivery);
    void deliver_reserved(Delivery delivery);
    void cancel_reserved(MessageNumber number);
    // Call it when ChannelHost::window_min() has risen.
    void widen_window();
    // A `reject` queue that is more than half full.
    [[nodiscard]] bool crowded() const;
    // What its queue takes of the node's budget, with its share of what several queues hold.
    [[nodiscard]] uint64_t queued_memory() const;
    // Whether an offer whose right is known would be written, neither queued nor dropped, and would
    // leave room for live messages. For messages that can wait at their source.
    [[nodiscard]] bool writes_at_once(mqtt::QoS qos) const;
    // The output's part in that.
    [[nodiscard]] bool output_has_room() const;
    // From now on each offer needs ChannelHost::clear(), and waits for it in the pending queue.
    void check_deliveries() { checks_deliveries_ = true; }
    [[nodiscard]] bool checks_deliveries() const { return checks_deliveries_; }
    // Retained messages of QoS 0 wait there, which a newer value must not pass (G4).
    [[nodiscard]] bool retained_waits() const;
    // After OfferResult::Queued: how long the message's publisher shall be held, in ms (G11).
    // Without a message: the hold of those who fill the queue.
    [[nodiscard]] uint16_t pace(LoopTime now, const mqtt::MessageView* message = nullptr);
    // Sends nothing more of the pending queue and tells the host to end the connection.
    void evict(DropCause cause);
    // Counts and logs a message that this client will not get.
    void count_drop(DropCause cause);
    void set_queue_limits(const MemoryQueueLimits& limits);
    [[nodiscard]] MemoryQueueLimits queue_limits() const;
    // What retained messages may fill of the pending queue.
    [[nodiscard]] MemoryQueueLimits replay_limits() const;
    // Output that counts against max_output_bytes: all but a burst of QoS 0.
    [[nodiscard]] std::size_t output_backlog() const;
    // Null: it has the default limits and never fell behind.
    [[nodiscard]] const SubscriberFlow* flow() const { return flow_.get(); }
    // The number that the next deliver() may carry at the least, and how many numbers from there
    // on the window admits (R-6: Want{next number, credit}).
    [[nodiscard]] MessageNumber next_number() const { return MessageNumber(window_.next()); }
    [[nodiscard]] uint32_t credit() const { return window_.credit(); }
    [[nodiscard]] uint16_t window() const { return window_.limit(); }
    // An adaptive window is below its largest size.
    [[nodiscard]] bool window_reduced() const { return window() < window_size_; }
    // Widens a window that is full and unanswered, and narrows an idle one. In version 5 it ends a
    // connection whose own window stays full of unreleased messages. The caller keeps `full_since`
    // between calls. True: to be called again.
    [[nodiscard]] bool watch_window(LoopTime now, LoopTime& full_since);

    // what it is
    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] mqtt::ProtocolVersion version() const { return version_; }
    // See mqtt::Connect::bridge.
    [[nodiscard]] bool bridge() const { return bridge_; }
    [[nodiscard]] bool assigned_id() const { return assigned_id_; }
    // Valid after CONNECT, for as long as the channel lives. It is the stored one, which differs
    // from the client's own inside a tenant.
    [[nodiscard]] std::string_view client_id() const { return client_id_; }
    [[nodiscard]] std::string_view own_client_id() const;
    [[nodiscard]] uint64_t publisher() const { return publisher_; }
    [[nodiscard]] bool durable() const { return durable_; }
    [[nodiscard]] LoopTime last_packet_at() const { return last_packet_; }
    // PUBLISH packets of QoS 1 and 2 that the host called Pending and has not answered.
    [[nodiscard]] uint32_t unanswered_publishes() const;
    // A SUBSCRIBE or UNSUBSCRIBE is unanswered. Its answer resumes a PUBLISH that was Busy.
    [[nodiscard]] bool awaits_subscription() const { return subscribing_; }
    [[nodiscard]] std::size_t queued_messages() const;
    // As the session's limit counts them; see PendingQueue::counted_bytes().
    [[nodiscard]] std::size_t queued_bytes() const;
    // For inspection. May be null when nothing waits.
    [[nodiscard]] const PendingQueue* pending() const { return pending_.get(); }
    // Messages that have left the pending queue. It may start again at 0 once that is empty.
    [[nodiscard]] uint64_t dequeued() const;
    [[nodiscard]] std::size_t inflight_out() const { return window_.in_flight(); }
    // PUBLISH packets, and the bytes of all packets.
    [[nodiscard]] const TrafficMeter& traffic_in() const { return traffic_in_; }
    [[nodiscard]] const TrafficMeter& traffic_out() const { return traffic_out_; }
    // In seconds; 0: none.
    [[nodiscard]] uint16_t enforced_keep_alive() const { return keep_alive_s_; }
    // Of this object and its parts.
    [[nodiscard]] std::size_t memory_bytes() const;
    // Of the CONNECT that is kept until there is a verdict on it.
    [[nodiscard]] std::size_t handshake_bytes() const;

  private:
    enum class Step : uint8_t {
        Done,  // the packet is dealt with (perhaps by ending the connection)
        Wait,  // it cannot be taken now; it stays in front of the input
    };
    struct Handshake;   // CONNECT while it waits for its verdict; the method of enhanced
                        // authentication
    struct Operations;  // unanswered SUBSCRIBE, UNSUBSCRIBE and PUBREL

    // channel.cpp: framing, states, time
    [[nodiscard]] bool ended() const {
        return state_ == State::Closed || state_ == State::LettingGo;
    }
    [[nodiscard]] bool reading() const;
    [[nodiscard]] bool output_stuck() const;
    [[nodiscard]] bool paced() const {
        return answers_qos1_.next_is_held() || answers_qos2_.next_is_held();
    }
    void set_unread(uint32_t bytes);
    [[nodiscard]] uint32_t packet_limit() const;
    [[nodiscard]] bool starts_with_connect(ByteView in);
    void look_ahead(LoopTime now, ByteView in);
    Step take(const mqtt::Frame& frame);
    Step take_connected(const mqtt::Frame& frame);
    // Both leave the packet in the input. The host says itself whether it has caused a delay.
    Step wait();
    Step wait_for_host();
    void shrink();

    // ending.cpp: how a connection ends, and what is told about it
    struct Farewell {
        mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
        std::optional<uint32_t> expiry;
    };
    void on_disconnect(const mqtt::Frame& frame);
    [[nodiscard]] mqtt::DecodeResult read_farewell(const mqtt::Frame& frame, Farewell& out) const;
    // DISCONNECT 0x00 that came and waits behind other packets: whoever ends the connection now,
    // its client has left before, and the will is void [MQTT-3.14.4-3].
    [[nodiscard]] std::optional<Farewell> unread_farewell() const;
    // The client broke a rule: v5 is told (in CONNACK before Connected), the connection ends.
    void fail(CloseKind kind, mqtt::ReasonCode reason, const char* text);
    void fail(const mqtt::DecodeResult& error);
    void end(const CloseCause& cause, DetachHow how, std::optional<uint32_t> new_expiry = {});
    void detach(DetachHow how, std::optional<uint32_t> new_expiry);
    void finish_letting_go();
    void refuse_connect(const CloseCause& cause, std::string_view reason_string,
                        std::string_view server_reference);
    void send_disconnect(mqtt::ReasonCode reason, std::string_view text,
                         std::string_view server_reference);
    void send(mqtt::PacketType type, std::string_view packet);
    void send_ack(mqtt::PacketType type, PacketId id, mqtt::ReasonCode reason);

    // connect.cpp: CONNECT, AUTH, CONNACK
    void on_connect(const mqtt::Frame& frame);
    [[nodiscard]] mqtt::DecodeResult check_connect(const mqtt::Connect& connect) const;
    void keep_terms(const mqtt::Connect& connect);
    void keep_handshake(const mqtt::Frame& frame, const mqtt::Connect& connect);
    void judge(const AuthOutcome& outcome, const mqtt::Connect* connect);
    void judge_again(const AuthOutcome& outcome);
    void start_attach(const mqtt::Connect& connect, std::string_view identity);
    [[nodiscard]] bool waits_for_will(const mqtt::MessageView& will, std::string_view identity);
    void on_auth(const mqtt::Frame& frame);
    void send_auth(mqtt::ReasonCode reason, std::string_view data);
    void send_connack(const AttachOutcome& outcome);
    [[nodiscard]] std::string connack_properties(uint64_t dropped) const;

    // publish.cpp: PUBLISH and PUBREL of the client
    Step on_publish(const mqtt::Frame& frame);
    [[nodiscard]] Step on_dollar_publish(mqtt::PublishView& publish, std::string_view topic);
    [[nodiscard]] Step take_publish(const mqtt::PublishView& publish, std::string_view topic,
                                    const mqtt::Envelope* envelope);
    [[nodiscard]] bool resolve_topic(const mqtt::PublishView& publish, std::string_view& topic);
    [[nodiscard]] bool mount_topic(std::string_view& topic);
    Step admit(InboundPublish& publish, bool bad_payload);
    [[nodiscard]] std::optional<Step> check_quota(bool repeat);
    // QoS 1 and 2 of the client that count against the Receive Maximum.
    [[nodiscard]] uint32_t open_publishes() const;
    [[nodiscard]] bool owes_answers() const;
    [[nodiscard]] bool watch_unreleased(LoopTime now, LoopTime& since);
    void repeat_received(PacketId id);
    Step on_pubrel(const mqtt::Ack& ack);
    void answer_ready(mqtt::QoS qos);
    [[nodiscard]] std::optional<AnswerQueue::Answer> take_answer(mqtt::QoS qos);
    void send_held_answers();
    void answer_publish(mqtt::QoS qos, PacketId id, mqtt::ReasonCode reason);
    [[nodiscard]] AnswerQueue& answers(mqtt::QoS qos) {
        return qos == mqtt::QoS::AtLeastOnce ? answers_qos1_ : answers_qos2_;
    }

    // acknowledge.cpp: PUBACK, PUBREC, PUBCOMP of the client
    Step on_ack(const mqtt::Frame& frame);
    void on_puback(const mqtt::Ack& ack);
    void on_pubrec(const mqtt::Ack& ack);
    void on_pubcomp(const mqtt::Ack& ack);
    void settle(uint64_t number, AckKind kind);
    void tell(uint64_t number, AckKind kind, uint64_t ticket);
    void after_acks(LoopTime now);
    void fill_window(LoopTime now);
    void resize_window(uint32_t size);
    void start_window_watch();

    // deliver.cpp: messages to the client
    DeliverResult withhold(const Delivery& delivery, AckKind why);
    void fly(uint64_t number, OutgoingWindow::Slot slot, uint64_t ticket, PacketId id = PacketId());
    // Both require that the window admits the number, or has it parked.
    DeliverResult transmit(const Delivery& delivery);
    void place(const Delivery& delivery, OutgoingWindow::Slot slot);
    [[nodiscard]] bool output_full() const;
    [[nodiscard]] bool shares(std::string_view payload) const {
        return payload.size() >= PayloadPool::kBytesMin && host_.takes_shared();
    }
    // Its stored topic lies outside the client's mount, so it is never sent. offer() and transmit()
    // ask this, and the functions that write rely on it.
    [[nodiscard]] bool beyond_mount(const mqtt::MessageView& message) const;
    bool write(mqtt::PublishFields& fields);
    void write_shared(mqtt::PublishFields fields, mqtt::PublishSize size);
    bool write_offer(const Offer& offer, PacketId id);
    OfferResult drop(DropCause cause, AckKind kind, uint64_t ticket);
    OfferResult keep(LoopTime now, const Offer& offer);
    void pump(LoopTime now);
    void return_shared();

    // clearance.cpp: messages that wait for the right to them
    // Nothing: it is allowed, and nothing waits before it.
    [[nodiscard]] std::optional<OfferResult> screen(LoopTime now, const Offer& offer);
    OfferResult keep_qos0(LoopTime now, const Offer& offer);
    void pump_checked(LoopTime now);
    // False: it has to wait where it is.
    [[nodiscard]] bool park(LoopTime now, const Offer& offer);
    [[nodiscard]] ParkedMessages& parked();
    void release_parked(LoopTime now);
    void send_parked(LoopTime now, std::string_view topic, Clearance clearance);
    void send_checked(const Offer& offer, Clearance clearance, bool expired);

    // backlog.cpp: a subscriber that falls behind
    SubscriberFlow& own_flow();
    [[nodiscard]] bool evicted() const;
    OfferResult offer_burst(const Offer& offer);
    void set_burst(uint64_t bytes);
    void pop_pending();

    // subscribe.cpp
    // Makes both the stored names. False: they would be no valid filter.
    [[nodiscard]] bool mount_filter(std::string& filter, std::string& share_name) const;
    Step on_subscribe(const mqtt::Frame& frame);
    Step on_unsubscribe(const mqtt::Frame& frame);
    [[nodiscard]] mqtt::DecodeResult check_subscribe(const mqtt::Subscribe& subscribe) const;
    [[nodiscard]] std::optional<Step> check_operation(PacketId id, std::size_t filters,
                                                      std::size_t bytes, mqtt::PacketType answer);
    void on_operation(PacketId id, std::span<const mqtt::ReasonCode> codes,
                      mqtt::PacketType answer);
    void send_codes(PacketId id, std::vector<mqtt::ReasonCode>&& codes, mqtt::PacketType answer);
    Operations& operations();

    ChannelHost& host_;
    ChannelContext& context_;
    TrafficMeter traffic_out_;  // here, in the cache line that every delivery reads
    TrafficMeter traffic_in_;
    std::string client_id_;
    OutgoingWindow window_;
    AdaptiveWindow adaptive_;
    AnswerQueue answers_qos1_;
    AnswerQueue answers_qos2_;
    std::unique_ptr<PendingQueue> pending_;  // session of expiry 0: messages that wait
    std::unique_ptr<ReceivedIds> received_;  // QoS 2 ids from PUBLISH to PUBCOMP
    std::unique_ptr<TopicAliasesIn> aliases_in_;
    std::unique_ptr<TopicAliasesOut> aliases_out_;
    std::unique_ptr<Handshake> handshake_;
    std::unique_ptr<Operations> operations_;
    std::unique_ptr<SubscriberFlow> flow_;
    uint64_t publisher_ = 0;     // mqtt::publisher_of
    LoopTime last_packet_{};     // accept, the last packet, or the beginning of letting go
    uint32_t unread_ = 0;        // bytes that the last on_bytes() left
    uint32_t looked_at_ = 0;     // how many of these were looked at already
    uint32_t waiting_size_ = 0;  // size of the packet that waits in front of them
    uint32_t session_expiry_ = 0;
    uint32_t client_packet_max_ = mqtt::kPacketSizeMax;
    uint16_t keep_alive_s_ = 0;
    uint16_t window_size_ = 1;
    uint16_t client_alias_max_ = 0;
    uint16_t receive_maximum_ = 1;  // as told in CONNACK
    uint16_t unanswered_kib_ = 0;   // of the payloads in both AnswerQueues
    uint16_t waiting_since_ = 0;    // the low bits of the time, while `waits_`
    State state_ = State::WaitingConnect;
    mqtt::ProtocolVersion version_ = mqtt::ProtocolVersion::V311;
    bool durable_ : 1 = false;
    bool bridge_ : 1 = false;
    bool mounted_ : 1 = false;          // see ChannelHost::mount()
    bool may_overrun_ : 1 = false;      // unreleased QoS 2 may exceed the Receive Maximum for now
    bool awaits_release_ : 1 = false;   // the packet in front waits for a PUBREL of the client
    bool catching_up_ : 1 = false;      // see catching_up()
    bool waits_ : 1 = false;            // by wait()
    bool advanced_ : 1 = false;         // the input has, since the last watch_unreleased()
    bool attached_ : 1 = false;         // attach() was asked: a detach() is owed
    bool blocked_ : 1 = false;          // the packet in front waits for an event
    bool stalled_ : 1 = false;          // on_bytes() left more than the beginning of a packet
    bool acked_ : 1 = false;            // room was made since the last after_acks()
    bool awaiting_client_ : 1 = false;  // Authenticating: the client's AUTH is next
    bool assigned_id_ : 1 = false;
    bool tell_keep_alive_ : 1 = false;
    bool tell_expiry_ : 1 = false;
    bool want_response_information_ : 1 = false;
    bool want_problem_information_ : 1 = false;
    bool reauthenticating_ : 1 = false;
    bool subscribing_ : 1 = false;  // Operations::waiting is not empty
    bool left_ : 1 = false;         // LettingGo: its client had left before, see unread_farewell(),
    bool left_expiry_ : 1 = false;  // and has set session_expiry_
    bool checks_deliveries_ : 1 = false;
    bool awaits_will_ : 1 = false;  // Authenticating: accepted, see ChannelHost::awaits_will()
    bool adapts_ : 1 = false;       // the window
    bool window_watched_ : 1 = false;
    bool has_delayed_ : 1 = false;     // a message, so its host may have an ID for an answer
    bool unread_counted_ : 1 = false;  // in ChannelCounters::paced_input_bytes
};

}  // namespace quorate::broker
