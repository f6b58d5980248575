// Decides when a connection's next PUBLISH or SUBSCRIBE has to wait for what came before it.
//
//   PUBLISH    waits for the connection's unanswered SUBSCRIBE and UNSUBSCRIBE packets, and for the
//              unfinished will of the client's earlier connection. In a cluster, a message of an
//              ordered topic waits for the connection's messages of another ordered topic.
//   SUBSCRIBE  waits for the connection's retained messages.
//
// A packet waits unconsumed in the channel's input, so it takes no memory or credit here, and the
// transport keeps it when the client closes. On a single node the order comes from a worker's
// Sequencer, and a PUBLISH waits for another only until its connection can use the direct path.
//
// Thread: the event loop's. Owner: the front-end. Errors: a wait for another node times out.
// Bounded: a connection awaits at most kInTurnMax receipts for ordered topics, and every receipt
// expires after kReceiptWait. Each map has at most one entry per client.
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
    static constexpr LoopTime kWillWait{2000};  // the wait for topics other than the will's
    static constexpr LoopTime kTakeoverWait{2000};
    static constexpr uint32_t kInTurnMax = 4096;

    OrderBarrier(LoopContext& loop, SessionDesk& sessions) : loop_(loop), sessions_(sessions) {}

    // Both return false if the packet must wait. The channel is resumed when it may try again.
    [[nodiscard]] bool may_publish(Client& client, const mqtt::MessageView& message,
                                   const PublishDesk& publishes);
    [[nodiscard]] bool may_subscribe(Client& client);
    // Records that a packet waits, so that a takeover does not drop it at once. This does not
    // resume the channel; after a leadership transfer, for example, the port's credit does.
    static void note_wait(Client& client) { client.order.has_waited = true; }
    static void input_consumed(Client& client) { client.order.has_waited = false; }

    // Returns true if mqtt.ordered_topics matches the stored topic or its name inside its tenant.
    [[nodiscard]] bool ordered(std::string_view topic) const;
    // Returns the worker whose Sequencer takes the connection's next message on a single node.
    [[nodiscard]] WorkerId sequencer_for(Client& client, std::string_view topic) const;
    // Counts a publish as in flight, until settled() is called with the same marks.
    void sent(Client& client, OrderMarks marks, std::string_view topic);
    void settled(Client& client, OrderMarks marks);
    // Requests a receipt for a QoS 0 message that was sent in a cluster. The message counts as in
    // flight until the receipt comes, or for kReceiptWait.
    void await_receipt(Client& client, OrderMarks marks, std::string_view topic);
    void on_receipt(uint64_t token);
    // Records that a durable session's retained QoS 2 message is committed to its shard's outbox.
    void retained_in_outbox(Client& client);

    // Holds back the publishes of a connection that attached while its client's earlier will was
    // still in the outbox.
    void await_will(Client& client);
    void on_outbox(const cluster::OutboxReport& report);

    // Closes the connection because another one wants its session, but only after the loop has read
    // its socket. That may hold a PUBLISH or DISCONNECT that was sent before the other's CONNECT.
    // Packets that wait for earlier ones get up to kTakeoverWait.
    void begin_takeover(const Client& client);
    [[nodiscard]] bool takeover_pending(const Client& client) const;

    void after_poll();
    void end_turn() { ++turn_; }
    // Repeats outbox queries and ends the waits that have timed out. Runs ten times a second.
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
        // These are the hashes of the wills' topics. While none is known, every topic counts as
        // one.
        std::vector<uint64_t> topics{};
        std::optional<LoopTime> blocked_since{};  // set while a PUBLISH on a will's topic waits
    };
    struct Takeover {
        LoopTime deadline{0};
        int polls_left = 2;  // the first poll may have begun before the request came
    };

    [[nodiscard]] bool will_allows(Client& client, std::string_view topic);
    [[nodiscard]] static bool wait(Client& client);
    void resume(Client& client);
    void give(AwaitedReceipt& receipt);
    void query(Client& client, OutboxWait& state, bool wills);
    // These three check one wait at each tick, and return false when it is over.
    [[nodiscard]] bool watch_will(Client& client, OutboxWait& state);
    [[nodiscard]] bool watch_retained(Client& client, OutboxWait& state);
    [[nodiscard]] bool watch_takeover(Client& client, const Takeover& state);
    void finish_takeover(Client& client);
    // Returns null unless the client exists and its channel is connected.
    [[nodiscard]] Client* connected(ClientKey who) const;

    LoopContext& loop_;
    SessionDesk& sessions_;
    uint32_t turn_ = 1;
    std::deque<AwaitedReceipt> receipts_;  // the first entry has the token first_receipt_
    uint64_t first_receipt_ = 1;
    std::map<ClientKey, OutboxWait> wills_;
    std::map<ClientKey, OutboxWait> retained_;
    std::map<ClientKey, Takeover> takeovers_;
};

}  // namespace quorate::broker
