// Brings the retained messages of both brokers up to date when a connection may have missed some:
// after an outage, a lost remote session or a full queue, and always once some had QoS 0.
//
//   Draining <-> Fencing -> Subscribing -> Importing -> Due -> Replaying -> Idle
//
// What has changed here goes first (Draining, Fencing). Then the remote sends its retained messages
// (Subscribing, Importing), and then the session replays ours, which No Local limits to those that
// the remote has not just sent. So neither side's old value replaces the other's new one. Where
// `in` and `out` share no topic, the two directions do not wait for each other.
//
// Pure. Bounded: the session replays as its queue has room; see also UnconfirmedValues.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_set>
#include <vector>

#include "broker/connector/bridge/core/inbound.h"
#include "broker/connector/bridge/core/outbound.h"
#include "broker/connector/bridge/core/subscriber.h"
#include "broker/connector/bridge/core/unconfirmed_values.h"

namespace quorate::broker::connector::bridge {

class RetainedSync {
  public:
    RetainedSync(Parts& parts, Outbound& outbound, const Inbound& inbound, Subscriber& subscriber);

    // Passes it on to Outbound.
    void on_delivered(Time now, Message message);
    void on_fenced(uint64_t token);
    // Null: it is not published here.
    void on_inbound(Time now, const mqtt::Message* message);
    // A retained message of QoS 0 from the remote was dropped. The next connection asks for it.
    void on_inbound_missed() { has_qos0_ = has_qos0_ || imports_; }
    // After Outbound and Subscriber.
    void on_connected(Time now, bool session_present, bool remote_retains);
    // Before Outbound. `accepted`: there was a CONNACK.
    void on_closed(bool accepted);

    // While connected, after Outbound has written. Returns when to call it again.
    [[nodiscard]] Time work(Time now);
    [[nodiscard]] bool holds_subscriptions() const { return holds_; }
    // Each side has sent what it had for the other when the connection began.
    [[nodiscard]] bool caught_up() const { return phase_ >= Phase::Due; }

  private:
    enum class Phase : uint8_t {
        Draining,
        Fencing,  // what the queue still has arrives before the fence returns
        Subscribing,
        Importing,
        Due,
        Replaying,
        Idle,
    };

    [[nodiscard]] Outbound::Admit admit(Time now, const Message& message);
    [[nodiscard]] Time step(Time now);
    [[nodiscard]] Time hold(Time now);
    void drain();
    void on_caught_up();
    [[nodiscard]] Time await_import(Time now);
    void replay(Time now);
    void finish();
    [[nodiscard]] Time confirm_values(Time now);
    void update_mark();

    Parts& parts_;
    Outbound& outbound_;
    const Inbound& inbound_;
    Subscriber& subscriber_;
    UnconfirmedValues values_;
    const std::vector<Rule> replayed_;  // of `out`
    const bool imports_;                // some rule of `in` wants retained messages
    const bool two_way_;                // and may match what `out` sends
    Phase phase_ = Phase::Draining;
    bool stale_ = false;
    bool lost_ = false;       // the remote may also lack what it has sent here
    bool restoring_ = false;  // those messages are sent back
    bool without_no_local_ = false;
    bool has_qos0_ = false;
    bool marked_;
    bool first_ = true;    // no connection yet
    bool closed_ = false;  // an attempt or a connection has ended
    bool outage_ = false;  // an attempt has failed since the last connection
    bool remote_retains_ = true;
    bool session_present_ = false;
    bool holds_ = false;
    bool renews_ = false;   // the subscriptions, if they were not held to the end
    bool changed_ = false;  // the backlog has a retained message
    bool fenced_ = false;
    uint64_t fences_ = 0;
    uint64_t drain_to_ = 0;
    uint64_t backlog_messages_ = 0;
    uint64_t backlog_bytes_ = 0;
    uint64_t confirmed_ = 0;
    uint64_t import_ping_ = 0;
    uint64_t values_ping_ = 0;
    uint64_t values_before_ = 0;  // the position that its answer confirms
    unsigned broken_replays_ = 0;
    std::unordered_set<uint64_t> heard_;  // topics that the remote has retained messages for
    Time hold_until_{0};
    Time heard_at_{0};
    Time import_ping_at_{0};
    Time values_ping_at_{0};
    Time replay_at_{0};
    Time finish_at_{0};
};

}  // namespace quorate::broker::connector::bridge
