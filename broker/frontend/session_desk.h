// Sessions of this loop's clients: attach and detach, QoS 2 of durable publishers, acknowledgements
// and pulls of durable subscribers; all by numbered commands to the client's shard.
//
// Thread: the loop's. Owner: the front-end. Errors: what a shard refuses comes back as the reason
// code its channel tells the client; a full lane makes the channel wait (Busy).
// Spec.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <unordered_map>
#include <variant>
#include <vector>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class SessionDesk {
  public:
    // A session begins and ends in nearly every other handler, which `front_end` leads to.
    SessionDesk(LoopContext& loop, FrontEnd& front_end) : loop_(loop), front_end_(front_end) {}

    void attach(Client& client, const AttachRequest& request);
    void detach(Client& client, DetachHow how, std::optional<uint32_t> new_expiry_seconds,
                MessageNumber highest_written, std::vector<std::string> recalls = {});
    [[nodiscard]] PublishVerdict publish_qos2(Client& client, const InboundPublish& publish);
    void release(Client& client, PacketId packet_id);
    // The client is told that its QoS 2 PUBLISH is refused: the identifier is free again, also if
    // an earlier connection had it accepted.
    void forget(Client& client, PacketId packet_id);
    void acknowledge(Client& client, MessageNumber number, AckKind kind);
    void return_job(Client& client, cluster::FailedJob job);
    void window_open(Client& client);
    // Commits the acknowledgements of a client, even none. With a token other than 0 it answers by
    // InternalClient::on_fenced(). False: the lane is full.
    [[nodiscard]] bool fence(Client& client, uint64_t token);
    // Sends a command of MqttSnHandler or of an InternalClient, and returns the number by which it
    // is answered there. Nothing: the lane is full.
    [[nodiscard]] std::optional<uint64_t> store(Client& client, const cluster::CommandBody& body);
    // For SuspensionDesk, which gets the answer to a release. False: the lane is full.
    [[nodiscard]] bool send_suspend(Client& client, cluster::SuspendChange change,
                                    const cluster::Suspensions& rights);
    // Frees places in the window of an InternalClient without telling the shard, where a Forward
    // settles these messages.
    void settle_locally(Client& client, std::span<const mqtt::Ack> acks);
    // Applies the ACL and the content rules to a will, and encodes it with its author. `flat` stays
    // empty if the client goes on without the will.
    struct WillVerdict {
        mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
        const char* text = "";  // of a failure
        uint32_t later_s = 0;   // see cluster::WillRequest
    };
    [[nodiscard]] WillVerdict encode_will(Client& client, const WillRequest& will,
                                          std::string& flat);
    // What a delayed message is judged by when it is due, as a will is.
    [[nodiscard]] std::string author_of_delayed(const Client& client,
                                                const mqtt::MessageView& message);
    // These two are for EnvelopeSender, which takes its answers before this desk sees them.
    [[nodiscard]] uint64_t take_token() { return std::exchange(next_token_, next_token_ + 2); }
    // It leaves room in the lane for connects, and overtakes no PUBREL. False: it has to wait.
    [[nodiscard]] bool send_unhurried_command(ShardId shard, uint64_t token,
                                              const cluster::CommandBody& body) {
        return !deferred_.contains(shard) && !loop_.port->lane_crowded(shard) &&
               loop_.port->command(shard, token, body);
    }
    // Before an Unsubscribe, which gives what is unacknowledged back to shared groups.
    void flush_acks(Client& client);
    // Its Detached has not left yet: a stop has to wait for it, or the will would be published.
    [[nodiscard]] bool leaving(const Client& client) const;

    // The last publish of a connection that has ended is answered: its Detached may leave.
    void nothing_under_way(const Client& client);

    // Answers to this desk's commands; false when the token is another desk's.
    bool on_answer(uint64_t token, const cluster::Answer& answer);
    void on_deliveries(const cluster::DeliveryBatch& batch);
    void on_let_go(const cluster::LetGoRequest& request);
    void on_credit();
    // The auth hook has answered: a delivery that has waited for it is asked for again.
    void on_cleared(Client& client);
    // What its leader had sent, or was asked for, may be lost.
    void on_moved(ShardId shard);

    // Sends what this turn has gathered: one Ack and one Want per client.
    void end_turn();
    // Ten times a second: sends the PUBACKs and PUBCOMPs that could wait, and Detached for
    // connections whose last publishes are answered now, or were waited for long enough.
    void tick(LoopTime now);
    // Attaches without an answer for longer than `limit` are refused (G10) and given up; a session
    // that was attached already is detached when that is known. `text` is for the log.
    void refuse_late_attaches(LoopTime limit, const char* text);
    // The connection of a QoS 2 publish that waits as long is closed, since its client has to send
    // the same again: a publish that is committed after all is delivered once.
    void refuse_late_puts(LoopTime limit);
    // Once a second: asks again for missing deliveries that have not come since the last call.
    void sweep();
    [[nodiscard]] std::size_t waiting() const { return operations_.size(); }
    // QoS 2 publishes of durable sessions that are not yet committed.
    [[nodiscard]] std::size_t puts() const { return puts_; }

  private:
    struct Attaching {
        bool told = false;  // that it is refused
        // Encoded, while it may have to be sent again in place of an abandoned session.
        std::string command{};
        std::optional<cluster::OfflineSession> replaces{};
    };
    struct Detaching {};
    struct Putting {
        uint32_t channel_ticket = 0;
        PacketId packet_id;
        bool told = false;  // that it is refused: nobody waits any more
        bool retained = false;
    };
    struct Releasing {
        PacketId packet_id;
    };
    struct Acking {
        std::vector<MessageNumber> pubrecs;
        uint64_t fence = 0;
    };
    struct Storing {};
    struct Suspending {
        bool releases = false;
    };
    // What the rights of the client make of a numbered delivery.
    enum class Access : uint8_t {
        Allowed,
        Denied,
        Unknown,    // The auth hook has not answered.
        Suspended,  // It is handed back to the shard, or parked if it has to keep its packet ID.
        Waits,      // for SuspensionDesk
    };
    struct Operation {
        ClientKey client;
        ShardId shard;
        LoopTime since{0};
        std::variant<Detaching, Attaching, Putting, Releasing, Acking, Storing, Suspending> kind;
    };
    // A command that its lane had no room for and that cannot be refused: a good-bye, or a PUBREL,
    // of which a client may have Receive Maximum unanswered.
    struct Deferred {
        uint64_t token = 0;
        std::variant<cluster::Detached, cluster::Ack, cluster::Release> body;
    };

    // A connection that has ended with publishes on their way to owners. Its session is not free
    // before they are there, or the next connection's could overtake them (G5).
    struct Leaving {
        uint64_t token = 0;
        cluster::Detached body;
        uint64_t publisher = 0;
        LoopTime until{0};
        bool under_way = false;  // see ConnectionOrder
    };
    static constexpr LoopTime kLeavingMax{2000};

    // A client whose acknowledgements wait for company.
    struct Unhurried {
        ClientKey client;
        ShardId shard;
        LoopTime since{0};  // see Client::Extras::acks_since
    };

    void send_staged();
    // `all`, or those that have waited for a while and whose leader's node is written to anyway.
    void send_unhurried(bool all);
    // With `may_wait` the leader may use what is left of the time that acknowledgements have.
    void send_gathered(Client& client, bool may_wait);
    [[nodiscard]] uint64_t begin(Client& client, decltype(Operation::kind) kind);
    // `refusal`: the text for NotAuthorized, if more is known than the answer says.
    void attached(Client& client, const cluster::Answer& answer, const char* refusal = nullptr);
    // A user was refused an offline session, which is replaced if its owner is gone.
    void check_owner(uint64_t token, Client& client, const cluster::OfflineSession& session);
    void on_owner_checked(uint64_t token, OwnerState state);
    void on_put(Client& client, const Putting& putting, LoopTime since,
                const cluster::Answer& answer);
    // Sends now, or behind what waits for the shard's lane already.
    template <typename Body>
    void send_or_defer(ShardId shard, uint64_t token, const Body& body);
    void send_acks(Client& client, bool may_wait = false);
    void send_want(Client& client);
    void on_qos0(Client& client, const cluster::DeliveryView& view);
    void on_numbered(Client& client, const cluster::DeliveryView& view);
    [[nodiscard]] Access access_to(Client& client, const cluster::DeliveryView& view);
    // False: it cannot be taken now. `parks`: the channel is to park it.
    [[nodiscard]] bool prepare(Client& client, const cluster::DeliveryView& view, Access access,
                               bool& parks);
    // False: the lane has no room.
    [[nodiscard]] bool hand_back(Client& client, const cluster::DeliveryView& view);
    // False: the output has no memory for it now, and it is asked for again when there is.
    [[nodiscard]] bool output_takes(Client& client, const cluster::DeliveryView& view);
    void stage(Client& client);
    // Numbers below this one are missing: everything from the first of them on is sent again.
    void want_again(Client& client);
    void want_moved();
    void refuse_attach(Client& client, mqtt::ReasonCode reason, const char* text);

    LoopContext& loop_;
    FrontEnd& front_end_;
    uint64_t next_token_ = 1;  // odd: this desk's
    std::size_t puts_ = 0;
    std::unordered_map<uint64_t, Operation> operations_;
    std::map<ShardId, std::deque<Deferred>> deferred_;  // in order for each shard
    std::vector<ClientKey> staged_;
    std::vector<Unhurried> unhurried_;  // until the next tick at the latest; the oldest first
    std::vector<bool> addressed_;       // see LoopPort::leaders_addressed
    LoopTime next_unhurried_{0};        // unhurried_ is not searched before
    std::map<std::pair<ShardId, SessionId>, Leaving> leaving_;
    std::vector<ClientKey> gaps_;  // asked again and had nothing since
    std::vector<bool> moved_;      // by shard, in this turn
    bool any_moved_ = false;
    // Attaches that are refused at the end of the turn: a channel is not answered from within its
    // own question.
    struct Refused {
        ClientKey who;
        mqtt::ReasonCode reason;
        const char* text;
    };
    std::vector<Refused> refused_;
    std::vector<uint64_t> given_up_;  // tokens of Attaches, in this turn
};

}  // namespace quorate::broker
