// Decides when a connection's next PUBLISH or SUBSCRIBE has to wait for what came before it.
//
//   PUBLISH    waits for the connection's unanswered SUBSCRIBE and UNSUBSCRIBE packets, and for the
//              unfinished will of the client's earlier connection. In a cluster, a message of an
//              ordered topic waits for the connection's messages of another ordered topic.
//   SUBSCRIBE  waits for the connection's retained messages.
//
// A packet waits unconsumed in the channel's input, so it takes no memory or credit here, and the
// transport keeps it when the client closes. On a single node no PUBLISH waits for another: the
// desk only remembers which worker's Sequencer the connection uses.
//
// Thread: the loop's. Owner: the front-end. Errors: a wait for another node ends by a timeout.
// Bounded: receipts by kInTurnMax a connection, the rest by the number of clients.
// Spec: docs/ordering.md.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class PublishDesk;
class SessionDesk;

class OrderBarrier {
  public:
    static constexpr LoopTime kReceiptWait{1000};
    static constexpr LoopTime kWillWait{2000};  // of topics other than the will's
    static constexpr LoopTime kTakeoverWait{2000};
    static constexpr uint32_t kInTurnMax = 4096;

    OrderBarrier(LoopContext& loop, SessionDesk& sessions) : loop_(loop), sessions_(sessions) {}

    // False: the packet waits, and the channel is resumed when it may be tried again.
    [[nodiscard]] bool may_publish(Client& client, const mqtt::MessageView& message,
                                   const PublishDesk& publishes);
    [[nodiscard]] bool may_subscribe(Client& client);
    // A PUBLISH waits for a leadership transfer; the port's credit resumes it.
    static void note_wait(Client& client) { client.order.has_waited = true; }
    static void input_consumed(Client& client) { client.order.has_waited = false; }

    // Whether the topic matches mqtt.ordered_topics, as it is stored or as its tenant knows it.
    [[nodiscard]] bool ordered(std::string_view topic) const;
    // On a single node: the worker whose sequencer takes the connection's next message.
    [[nodiscard]] WorkerId sequencer_for(Client& client, std::string_view topic) const;
    // A publish has left, and settled() follows with the same marks.
    void sent(Client& client, OrderMarks marks, std::string_view topic);
    void settled(Client& client, OrderMarks marks);
    // In a cluster: a QoS 0 message has left, and counts until its receipt comes.
    void await_receipt(Client& client, OrderMarks marks, std::string_view topic);
    void on_receipt(uint64_t token);
    // A retained QoS 2 message of a durable session was committed to its shard's outbox.
    void retained_in_outbox(Client& client);

    // The connection was attached while a will of its client was in the outbox.
    void await_will(Client& client);
    void on_outbox(const cluster::OutboxReport& report);

    // Another connection wants the session. This one is closed once the loop has read its socket,
    // which may hold a PUBLISH or a DISCONNECT that was sent before the other's CONNECT. Packets
    // that wait for their turn get up to kTakeoverWait.
    void begin_takeover(const Client& client);
    [[nodiscard]] bool takeover_pending(const Client& client) const;

    void after_poll();
    void end_turn() { ++turn_; }
    // Ten times a second.
    void tick();

  private:
    static constexpr LoopTime kQueryAgain{500};

    struct AwaitedReceipt {
        ClientKey who;
        OrderMarks marks;
        LoopTime until{0};
        bool given = false;
    };
    struct OutboxWait {
        LoopTime since{0};
        LoopTime next_query{0};
        std::vector<uint64_t> topics{};  // of the wills; empty: unknown, so any topic may be one
        std::optional<LoopTime> blocked_since{};  // a PUBLISH on a will's topic waits
    };
    struct Takeover {
        LoopTime deadline{0};
        int polls_left = 2;  // the first may have begun before the request came
    };

    [[nodiscard]] bool will_allows(Client& client, std::string_view topic);
    [[nodiscard]] static bool wait(Client& client);
    void resume(Client& client);
    void give(AwaitedReceipt& receipt);
    void query(Client& client, OutboxWait& state, bool wills);
    // False when the wait is over.
    [[nodiscard]] bool watch_will(Client& client, OutboxWait& state);
    [[nodiscard]] bool watch_retained(Client& client, OutboxWait& state);
    [[nodiscard]] bool watch_takeover(Client& client, const Takeover& state);
    void finish_takeover(Client& client);
    // Null unless its channel is connected.
    [[nodiscard]] Client* connected(ClientKey who) const;

    LoopContext& loop_;
    SessionDesk& sessions_;
    uint32_t turn_ = 1;
    std::deque<AwaitedReceipt> receipts_;  // the first has token first_receipt_
    uint64_t first_receipt_ = 1;
    std::map<ClientKey, OutboxWait> wills_;
    std::map<ClientKey, OutboxWait> retained_;
    std::map<ClientKey, Takeover> takeovers_;
};

}  // namespace quorate::broker
