// `ChannelHost`: all that a channel asks of the world, and the values that go to and fro.
//
// The front-end implements it for each connection; tests implement it as a recorder. A channel
// calls its host only from inside one of its own events. The host may answer such a call at once,
// from within it, only where a result type says so (Done, Accepted, Refused); what it answers later
// comes as an event of the channel, never from inside a call of the host.
//
// Thread: the loop that accepted the socket. Views in requests live as long as the call.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/mqtt/limits.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/types.h"

namespace quorate::mqtt {
class Mount;
struct Envelope;
struct PublishFields;
}  // namespace quorate::mqtt

namespace quorate::broker {

// Why a connection ends, for the log and the counters.
enum class CloseKind : uint8_t {
    ClientDisconnect,          // DISCONNECT 0x00
    ClientDisconnectWithWill,  // DISCONNECT with any other reason, 0x04 above all
    TransportClosed,           // the peer or the network closed without DISCONNECT
    ConnectTimeout,            // no whole CONNECT in time
    FirstPacketNotConnect,     // [MQTT-3.1.0-1]
    ConnectRefused,            // a CONNACK with a failure was sent (v3 0x01 to 0x05, v5 >= 0x80)
    Malformed,                 // 0x81
    ProtocolError,             // 0x82 and its specific relatives
    PacketTooLarge,            // 0x95
    TopicInvalid,              // 0x90, 0x8F
    TopicAliasInvalid,         // 0x94
    ReceiveMaximumExceeded,    // 0x93
    NotSupported,      // 0x9A, 0x9B, 0x9E, 0xA1, 0xA2: told in CONNACK and used all the same
    QuotaExceeded,     // 0x97
    KeepAliveTimeout,  // 0x8D
    TakenOver,         // 0x8E, let_go()
    PublishRefused,    // a version 3 client's QoS 1 or 2 PUBLISH: no code to tell it
    NotAuthorized,     // 0x87, also in re-authentication
    ServerDisconnect,  // disconnect(): administration, shutdown, overload
};

// `text` is static: safe to keep.
struct CloseCause {
    CloseKind kind = CloseKind::TransportClosed;
    mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
    const char* text = "";
};

// How the connection of a session ended: only Disconnected deletes the will.
enum class DetachHow : uint8_t {
    Disconnected,          // DISCONNECT 0x00
    DisconnectedWithWill,  // DISCONNECT 0x04 or another reason of the client
    Lost,                  // transport closed, keep-alive, error of the client
    LetGo,                 // another connection took the session over
    ServerClosed,          // this node ended the connection
};

// What a client showed for itself: in CONNECT, in a further AUTH, or in an AUTH that asks to
// re-authenticate (MQTT 5 §4.12).
struct AuthenticateRequest {
    enum class Step : uint8_t { Connect, Continue, Reauthenticate };
    Step step = Step::Connect;
    mqtt::ProtocolVersion version = mqtt::ProtocolVersion::V5;
    std::string_view client_id;                // empty when one is to be assigned
    std::optional<std::string_view> username;  // Step::Connect only
    std::optional<std::string_view> password;  // Step::Connect only
    std::string_view method;                   // empty: no enhanced authentication
    std::string_view data;
};

struct AuthOutcome {
    enum class Kind : uint8_t {
        Accepted,
        Refused,   // `reason` goes into CONNACK, or DISCONNECT when re-authenticating
        Continue,  // `data` goes to the client in AUTH 0x18
        Pending,   // on_authenticated() will follow; never given to it
    };
    Kind kind = Kind::Accepted;
    mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
    std::string data;  // Authentication Data for the client; empty: none
    // Who was Accepted, as proved; empty: nobody in particular (anonymous). Never what a client
    // merely says of itself.
    std::string identity{};
    // Where else a client that was Refused may go, of version 5; empty: nobody knows.
    std::string server_reference{};
    const char* text = "authentication failed";  // why it was Refused; static, never sent
    std::string_view reason_string{};            // of a refusal, for v5 clients; static
    bool hangs_up = false;  // a CONNECT is Refused without CONNACK; see Channel::hang_up
};

struct WillRequest {
    mqtt::MessageView message;
    uint32_t delay_seconds = 0;
    uint32_t later_seconds = 0;  // of `$delayed/`; `message` has the topic behind that prefix
};

// The client passed every check of CONNECT and is authenticated: find or make its session.
struct AttachRequest {
    std::string_view client_id;
    bool client_id_assigned = false;
    mqtt::ProtocolVersion version = mqtt::ProtocolVersion::V5;
    bool clean_start = true;
    uint32_t session_expiry_seconds = 0;  // within session_expiry_max; kExpiryNever: never
    uint16_t keep_alive_seconds = 0;      // what the channel enforces (x 1.5); 0: none
    uint16_t window = 0;                  // QoS 1 and 2 numbers that may be out at once
    std::string_view identity;            // AuthOutcome::identity: whose session it is (G9)
    std::optional<WillRequest> will;
};

struct AttachOutcome {
    mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
    bool session_present = false;
    bool durable = false;               // the shard holds queue, received ids and numbers
    MessageNumber first_unacked{1};     // durable: where the window begins
    std::string_view server_reference;  // with 0x9C and 0x9D; empty: none
    uint64_t dropped = 0;               // messages that limits dropped since its last connection
    std::string_view reason_string;     // for v5 clients that want problem information
    const char* text = "the session could not be opened";  // of a failure; static, never sent
};

// A PUBLISH that passed every check of the protocol. `message.qos` and `message.retain` are as
// sent.
struct InboundPublish {
    mqtt::MessageView message;
    PacketId packet_id;  // QoS 1 and 2
    bool dup = false;
    uint32_t ticket =
        0;  // QoS 1 and 2: name of this PUBLISH in on_published(); unique while pending
    // A delayed message or a command has one, and `message` then has the topic behind the prefix.
    const mqtt::Envelope* envelope = nullptr;
};

// Four bytes, so that it is returned in a register without passing through the stack.
struct alignas(4) PublishVerdict {
    enum class Kind : uint8_t {
        Done,     // settled now; `reason` answers a QoS 1 or 2 PUBLISH
        Pending,  // QoS 1 and 2 only: on_published(ticket, reason) follows
        Busy,     // not taken: no credit. The channel keeps it unread until resume()
    };
    Kind kind = Kind::Done;
    mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
    bool held = false;  // of Done: the answer waits for Channel::release_answer() (G11)
};

struct SubscribeEntry {
    std::string filter;                     // without $share/{share_name}/
    std::string share_name;                 // empty: not shared
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;  // at most max_qos
    bool no_local = false;
    bool retain_as_published = false;
    mqtt::RetainHandling retain_handling = mqtt::RetainHandling::Send;
};

// Only the entries that the channel itself accepted, in the order of the packet.
struct SubscribeRequest {
    PacketId packet_id;
    uint32_t subscription_id = 0;  // 0: none
    std::vector<SubscribeEntry> entries;
};

struct UnsubscribeEntry {
    std::string filter;
    std::string share_name;
};

struct UnsubscribeRequest {
    PacketId packet_id;
    std::vector<UnsubscribeEntry> entries;
};

// What became of an outgoing message. For a durable session each of these is a command.
enum class AckKind : uint8_t {
    Puback,       // QoS 1 done
    Pubrec,       // QoS 2 received; PUBREL leaves after on_ack_committed()
    Pubcomp,      // QoS 2 done
    Refused,      // PUBACK or PUBREC with 0x80 and above: done, settles it [MQTT-4.4.0-2]
    TooLarge,     // never sent: larger than the client takes. Settled
    Dropped,      // never sent: queue limit or expiry. Settled
    Denied,       // never sent: authorization. Settled
    Unsent,       // shared only, when the connection ends: not sent, the group may pass it on
    UnackedQos1,  // shared only, when the connection ends: sent, QoS 1, not acknowledged
    UnackedQos2,  // shared only, when the connection ends: sent, QoS 2, not completed
};

// A message for a client inside the process; see ChannelContext::direct.
struct DirectMessage {
    const mqtt::MessageView* message = nullptr;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool retain = false;
    MessageNumber number{};  // 0 at QoS 0
    PacketId packet_id{};
    bool dup = false;
    std::span<const uint32_t> subscription_ids{};
};

// Whether a message may be sent to a client. After Unknown, Channel::on_cleared() follows.
enum class Clearance : uint8_t { Allowed, Denied, Unknown };

class ChannelHost {
  public:
    virtual ~ChannelHost() = default;

    // Room for `size` more bytes of output, contiguous, valid until the next call of either.
    [[nodiscard]] virtual std::byte* prepare(std::size_t size) = 0;
    // The first `size` bytes of that room are output. Requires: size <= what was prepared.
    virtual void commit(std::size_t size) = 0;
    // Whether append_shared() may be called, which adds bytes to the output without a copy.
    [[nodiscard]] virtual bool takes_shared() const { return false; }
    virtual void append_shared(const SharedBytes& /*bytes*/) {}
    // Bytes committed and not yet taken by the transport.
    [[nodiscard]] virtual std::size_t output_bytes() const = 0;
    // on_output_drained() does not come while it is over_share().
    [[nodiscard]] virtual OutputLoad output_load() const { return {output_bytes()}; }
    // A QoS 2 message has been sent: the handshake goes on as soon as its PUBREC is read.
    virtual void answer_awaited() = 0;
    // What on_bytes() was given and has not consumed. Not asked for from inside it.
    [[nodiscard]] virtual ByteView unread() const { return {}; }
    // Something waits for output_bytes() to fall: on_output_drained() shall follow when it has,
    // also when that happens without the transport ever refusing a byte.
    virtual void await_drain() = 0;

    // Called once, before both close() and detach(), whose order varies.
    virtual void on_ending(const CloseCause& /*cause*/, DetachHow /*how*/) {}
    // Close the transport once the output is flushed. Called once; the channel then takes no bytes.
    // In Channel::State::LettingGo a detach() still follows; destroy the channel after that.
    virtual void close(const CloseCause& cause) = 0;

    // Null: the client's names are stored as they are. Otherwise the channel converts them, and
    // from attach() on the host sees only stored names. It is fixed once the client is accepted.
    [[nodiscard]] virtual const mqtt::Mount* mount() const { return nullptr; }
    // A client id for a client that gave none; unique in the cluster.
    [[nodiscard]] virtual std::string make_client_id() = 0;
    [[nodiscard]] virtual AuthOutcome authenticate(const AuthenticateRequest& request) = 0;
    // Answered by on_attached(), unless the connection ends first.
    virtual void attach(const AttachRequest& request) = 0;
    // The connection of the session ended; called once for each attach() unless that was refused.
    // Also while attach() is unanswered: then the host detaches as soon as it is answered.
    // `new_expiry_seconds`: as given in DISCONNECT. `highest_written`: R-6, 0 when nothing was.
    virtual void detach(DetachHow how, std::optional<uint32_t> new_expiry_seconds,
                        MessageNumber highest_written) = 0;

    // Authorization, quotas and rates are the host's.
    [[nodiscard]] virtual PublishVerdict publish(const InboundPublish& publish) = 0;
    // PUBREL in a durable session. Answered by on_released().
    virtual void release(PacketId packet_id) = 0;
    // False: the channel keeps the SUBSCRIBE unread until resume().
    [[nodiscard]] virtual bool may_subscribe() { return true; }
    // Answered by on_subscribed(), with one code for each entry.
    virtual void subscribe(SubscribeRequest&& request) = 0;
    // Answered by on_unsubscribed(), with one code for each entry.
    virtual void unsubscribe(UnsubscribeRequest&& request) = 0;

    // Progress of an outgoing message. Called for durable sessions always, for others only when it
    // came with a `shared_ticket`. `number` is 0 for Unsent and for what was dropped while pending.
    virtual void acknowledge(MessageNumber number, AckKind kind, uint64_t shared_ticket) = 0;
    // Durable: there is room in the window again, see Channel::next_number() and credit(), or in
    // the output. Called at most once per on_bytes(), after its last packet, and by
    // on_output_drained().
    virtual void window_open() = 0;
    // After this the host calls Channel::watch_window().
    virtual void watch_window() {}
    virtual void on_window_resized() {}
    // An adaptive window stays this large; see Channel::widen_window().
    [[nodiscard]] virtual uint16_t window_min() const { return 0; }
    // It precedes the acknowledge() of a PUBACK with an error code.
    virtual void on_refusal(mqtt::ReasonCode /*reason*/, std::string_view /*reason_string*/) {}
    // Whether the client has taken output lately, or has had none to take.
    [[nodiscard]] virtual bool reads_output() const { return false; }
    // Messages for this client were dropped.
    virtual void on_dropped(DropCause /*cause*/, uint64_t /*count*/) {}
    // A publish is refused because the pending queue is full.
    virtual void on_queue_refused(DropCause /*cause*/) {}
    // The pending queue has passed its threshold; `cause` names the limit (G11).
    virtual void on_backlog(DropCause /*cause*/) {}
    // A rule's output has come while Channel::crowded().
    virtual void on_crowded(ShardId /*rule_shard*/, uint64_t /*publisher*/) {}
    // After Clearance::Unknown: the check has failed repeatedly, so other topics shall not wait for
    // it.
    [[nodiscard]] virtual bool check_fails(std::string_view /*topic*/) { return false; }
    // The channel sends no more messages, and the host is to disconnect the client outside this
    // call.
    virtual void on_evicted(DropCause /*cause*/, uint64_t /*lost*/) {}
    // A PUBLISH was written; told while ChannelContext::traced, and of one with a stamp.
    virtual void on_sent(const mqtt::PublishFields& /*publish*/) {}
    // The message is a sample of what clients publish. Returns the next
    // ChannelContext::until_sampled.
    [[nodiscard]] virtual uint32_t on_sampled(const mqtt::MessageView& /*message*/) {
        return UINT32_MAX;
    }
    // In place of a PUBLISH in the output.
    virtual void on_direct(const DirectMessage& /*message*/) {}
    // Whether a message that was taken before access rules changed may still be sent.
    [[nodiscard]] virtual bool may_receive(const mqtt::MessageView& /*message*/) { return true; }
    // Asked for each offer after Channel::check_deliveries(). `next`: no message waits before it.
    [[nodiscard]] virtual Clearance clear(const mqtt::MessageView& /*message*/, bool /*next*/) {
        return Clearance::Allowed;
    }
    // The same for the oldest parked message of its topic.
    [[nodiscard]] virtual Clearance clear_parked(const mqtt::MessageView& message) {
        return clear(message, true);
    }
    // True: attach() is put off until Channel::on_cleared(), since the right to it is unknown.
    [[nodiscard]] virtual bool awaits_will(const mqtt::MessageView& /*will*/) { return false; }
    // Why a PUBLISH is refused with 0x97 now, as a static text; null if the host cannot say.
    [[nodiscard]] virtual const char* quota_cause() { return nullptr; }
    // A filter of a SUBSCRIBE breaks a limit and is not passed on.
    virtual void on_filter_refused(std::string_view /*filter*/, mqtt::ReasonCode /*reason*/) {}
    // The same of an UNSUBSCRIBE.
    virtual void on_filter_invalid(std::string_view /*filter*/) {}
    // A PUBLISH is not passed on; with Success it repeats an earlier one. `why` is static. Told
    // while ChannelContext::traced.
    virtual void on_publish_skipped(const mqtt::MessageView& /*message*/,
                                    mqtt::ReasonCode /*reason*/, const char* /*why*/) {}
    // Returns, once, the Reason String for the refusal of this PUBLISH, or the ID that it has got
    // as a delayed message. Empty: there is none.
    [[nodiscard]] virtual std::string take_answer_text(PacketId /*packet_id*/) { return {}; }
    // Whether `$delayed/` has its meaning in this client's will.
    [[nodiscard]] virtual bool delays_wills() const { return false; }
    // A well-formed CONNECT is about to be refused without authenticate().
    virtual void on_connect_unfit(const AuthenticateRequest& /*request*/) {}
};

}  // namespace quorate::broker
