// What the clients know of every message and subscription, and what must never be: M1 to M7, M10.
//
// A message is named by a number in its payload, in the order in which all were sent, and must come
// with all its bytes as they were. Times are those of the client: when it sent, when it read the
// answer.
//
//   M1 an acknowledged message reaches every session that was subscribed before it was sent
//   M2 QoS 2 reaches a session once
//   M3 the first deliveries of one publisher's messages of a topic and QoS are in order; what QoS 0
//      it had sent through an earlier connection may come late (G7). QoS 1 comes again only with
//      DUP, or if its publisher has sent it again
//   M4 after SUBACK everything is matched (with M1), after UNSUBACK nothing that was sent later
//   M5 what a SUBSCRIBE reads of a retained topic is no older than what anybody knew when it was
//      sent, and never follows something newer, nor does an older value follow it live; each of
//      these topics has one writer. It may read nothing where QoS 0 has replaced that: a session
//      that is away is not owed it
//   M6 a will comes once when its connection was lost, and not after DISCONNECT 0x00 or a
//      connection that came within its delay
//   M7 what a client sends on a connection after the CONNACK of a later one reaches nobody
//   M10 a node that reaches no other acknowledges nothing that was sent since
//
// The shared group counts as one session for M1 and M2, and has no order. It is owed what was sent
// while a member stayed, but for one window of QoS 2 for each clean member that is gone.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: Stage::violate.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/mqtt/types.h"
#include "tests/sim/whole/checkers/order.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

using MessageNo = uint64_t;  // from 1

// Messages of these topics are retained.
[[nodiscard]] bool is_retained(std::string_view topic);

// The one shared group, and the one topic that it matches.
inline constexpr std::string_view kSharedFilter = "$share/g/s/+";
inline constexpr std::string_view kSharedGroup = "g/s/+";  // what chooses its shard
inline constexpr std::string_view kSharedTopic = "s/0";

class Ledger {
  public:
    Ledger(Stage& stage, uint32_t clients) : stage_(stage), sessions_(clients) {}

    // A client sends a message: its number.
    [[nodiscard]] MessageNo publish(uint32_t client, uint32_t node, std::string_view topic,
                                    mqtt::QoS qos);
    [[nodiscard]] static std::string payload_of(MessageNo message);
    // That many bytes follow its name: a space, then bytes that differ by message and offset.
    void pad(MessageNo number, std::size_t bytes);
    [[nodiscard]] std::string padded_payload_of(MessageNo number) const {
        return payload_of(number) + messages_[number - 1].padding;
    }
    // By a node, to which it was sent at that time.
    void acknowledged(MessageNo message, uint32_t node, Micros sent);
    // By a publisher that had no answer, on a later connection.
    void sent_again(MessageNo number, uint32_t node);
    // Its session ended with the connection, before it was answered: it is never sent again, and
    // what was on its way may arrive at any time (G7). Or it was refused. Either way it has no
    // place in the order.
    void given_up(MessageNo message) { messages_[message - 1].given_up = true; }
    // The will of a connection that is about to be made.
    [[nodiscard]] MessageNo will(uint32_t client, std::string_view topic, mqtt::QoS qos);
    // It is owed, or it must not come.
    void will_owed(MessageNo will) { messages_[will - 1].acknowledged = stage_.now(); }
    void will_void(MessageNo will) { forbid(will); }
    // It must not come.
    void forbid(MessageNo message);

    // A CONNACK without a session: whatever the client had before is gone.
    void session_began(uint32_t client, bool durable);
    // A CONNACK with one.
    void session_resumed(uint32_t client);
    // By the client's own will, or because it was in memory.
    void session_ended(uint32_t client);

    void subscribing(uint32_t client, const std::string& filter, mqtt::QoS qos);
    void subscribed(uint32_t client, const std::string& filter);
    void unsubscribing(uint32_t client, const std::string& filter);
    void unsubscribed(uint32_t client, const std::string& filter);

    // A PUBLISH that the client takes for new (QoS 2), or has got (others).
    void delivered(uint32_t client, uint32_t node, std::string_view topic, std::string_view payload,
                   mqtt::QoS qos, bool retained, bool dup);

    // When nothing is under way any more.
    void judge();
    // What an idle cluster still owes, in words; empty: nothing.
    [[nodiscard]] std::string owed() const;

  private:
    struct Message {
        uint32_t client = 0;
        uint32_t node = 0;        // at which it was first published
        uint32_t connection = 0;  // of its client, the first is 1
        std::string topic;
        std::string padding;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        Micros sent = 0;
        Micros sent_again = 0;    // the last time; 0: never
        Micros acknowledged = 0;  // 0: not
        bool will = false;
        bool by_outbox = false;  // QoS 2 of a durable session
        bool given_up = false;
        std::map<uint32_t, Micros> attempts;  // if it was sent again: the first time, by node
        bool forbidden = false;               // it must not come
        Micros came = 0;                      // to anybody, the first time; 0: never
        std::optional<uint32_t> member{};     // of the shared group, the last that got it
    };
    struct Subscription {
        std::string filter;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        Micros made = 0;     // SUBACK was read; 0: not
        Micros leaving = 0;  // UNSUBSCRIBE was sent
        Micros ended = 0;    // UNSUBACK was read
        // Of retained topics: what was known when SUBSCRIBE was sent, and the newest that came.
        std::map<std::string, MessageNo> known{};
        std::map<std::string, MessageNo> newest{};
    };
    struct Session {
        bool exists = false;
        bool durable = false;
        std::vector<Subscription> subscriptions;  // the oldest first
        std::map<MessageNo, uint32_t> had;        // how often
        std::map<std::string, MessageNo> newest;  // by publisher, topic and QoS
        std::set<MessageNo> read;                 // as retained messages
    };
    [[nodiscard]] Subscription* newest(uint32_t client, const std::string& filter);
    [[nodiscard]] bool may_have_timed_out(const Message& message) const;
    [[nodiscard]] static bool was_due_before(const Message& message, const Message& newer);
    void read_retained(uint32_t client, Session& session, MessageNo number, bool dup);
    void check_resend(uint32_t client, const Session& session, MessageNo number);
    void read_shared(uint32_t client, MessageNo number);
    [[nodiscard]] bool lacks(const Session& session, const Subscription& by,
                             MessageNo number) const;
    void note_known(MessageNo number);
    [[nodiscard]] bool may_follow(MessageNo number, MessageNo newer) const;
    // Its topic may hold a later one of QoS 0.
    [[nodiscard]] bool replaced_by_qos0(MessageNo number) const;
    [[nodiscard]] std::string unread() const;
    void check_order(uint32_t client, Session& session, MessageNo number, const Message& message);
    [[nodiscard]] MessageNo missing(const Session& session) const;
    [[nodiscard]] std::string text_of(MessageNo number) const;
    void forbidden_came(MessageNo number);
    void judge_order();

    Stage& stage_;
    std::vector<Message> messages_;             // the first is number 1
    std::vector<Session> sessions_;             // by client
    std::map<uint32_t, uint32_t> connections_;  // made so far, by client
    // Of retained topics: the newest that was acknowledged or came to anybody.
    std::map<std::string, MessageNo> known_;
    uint64_t shared_qos2_at_risk_ = 0;
    OrderCheck order_;
};

}  // namespace quorate::sim::whole
