// The owner's end of publish streams on one worker: which items of which loops are taken, and when
// each may be answered.
//
//   StreamParcel ─► StreamAcceptor (order) ─► OwnerGate (may act) ─► Owner distributes
//   every destination has it, and leadership was confirmed afterwards ─► StreamAnswer
//
// A TermWitness confirms it without a round: one that came with the item, or one that a destination
// is asked for while the item is distributed.
//
// What an outbox hands over to a topic passes the same gate: it is done when leadership was
// confirmed afterwards, or a deposed owner could drop it for a subscriber that it does not know.
//
// QoS 0, which waits for no answer, needs the leader's lease: a leadership round that began so
// short a time ago that no other leader can have been elected since. While it is out QoS 0 waits
// for the next round, in order and up to a bound, beyond which it is dropped and counted; one that
// is used is renewed at half time. A deposed owner would send it behind what a later one has sent.
//
// Thread: its worker's. Owner: the WorkerNodes. Errors: what cannot be taken now is refused, and
// the loop begins again; an outbox comes again when the leader is known; what a deposed owner still
// had is answered by nobody. Bounded by what loops may have unanswered. Spec.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "cluster/exchange/traffic.h"
#include "cluster/stream/owner_gate.h"
#include "cluster/stream/stream_acceptor.h"
#include "proto/base/ids.h"
#include "proto/mqtt/message.h"

namespace quorate::cluster {

// One item that was taken.
struct StreamPublish {
    uint64_t token = 0;
    mqtt::MessageView message;
    // By which it is known again.
    std::optional<OutboxSource> source;
    Incarnation from{};
    bool overtaken = false;  // as in StreamItem
};

// What the desk needs of its worker; implemented by WorkerNodes.
class StreamDeskHost {
  public:
    virtual ~StreamDeskHost() = default;
    // Answered by StreamDesk::done(token).
    virtual void distribute(const StreamPublish& publish) = 0;
    // A run of QoS 0, which nobody answers.
    virtual void pass_on(std::string_view run) = 0;
    // As Owner::request_receipt.
    virtual void request_receipt(const PortRef& /*loop*/, const Receipt& /*request*/) {}
    // QoS 0 messages that are dropped; they count in StreamDesk::dropped too.
    virtual void count_lost(uint64_t /*messages*/) {}
    virtual void answer(const PortRef& loop, const StreamAnswer& answer) = 0;
    virtual void answer(const HandOverDone& done) = 0;
    // As distribute().
    virtual void hand_over(const HandOver& item, uint64_t token) = 0;
    // Whether an owner here may match now: of what has waited.
    [[nodiscard]] virtual bool may_act(ShardId shard) const = 0;
    // Begins a leadership round of the shard's group; StreamDesk::round follows. False: not now.
    [[nodiscard]] virtual bool confirm(ShardId shard, uint64_t round) = 0;
    // CLOCK_BOOTTIME: it goes on while the machine or the process stands still.
    [[nodiscard]] virtual std::chrono::nanoseconds now() const = 0;
};

class StreamDesk {
  public:
    explicit StreamDesk(StreamDeskHost& host) : host_(host) {}

    // This node owns the shard's topics: its first entry of the term is applied, and every route
    // that was made until then is in the table.
    void lead(ShardId shard, Term term);
    void follow(ShardId shard);

    // `may_act`: both leases were valid after the items were read and the table was loaded.
    // `witnessed`: a witness that was read after the items confirms this owner.
    void arrived(const PortRef& from, const StreamName& name, const StreamParcel& parcel,
                 bool may_act, bool witnessed = false);
    // Passed on behind the QoS 0 that waits for the leader's lease.
    void arrived(const PortRef& from, const Receipt& request);
    [[nodiscard]] bool holds_qos0(ShardId shard) const;
    // False: not led here, or no room now.
    [[nodiscard]] bool arrived(const HandOver& item, bool witnessed = false);
    void done(uint64_t token, uint32_t receivers, mqtt::ReasonCode code, uint16_t hold_ms = 0);
    // A destination has heard this shard with a higher term: nothing of this one is answered.
    void stale(ShardId shard, Term term);
    void round(ShardId shard, uint64_t round, bool confirmed);
    // Within StreamDeskHost::distribute or hand_over: the item's shard, if a witness would save it
    // a round.
    [[nodiscard]] std::optional<ShardId> wants_witness() const;
    // A destination is asked for one, with the token that this returns. Requires: wants_witness().
    [[nodiscard]] uint64_t await_witness();
    // A witness that confirms this owner has answered the query with that token.
    void witnessed(ShardId shard, uint64_t token);
    // This owner has committed an entry that it proposed after it had read that item.
    void committed(uint64_t token);
    // Once a turn: begins the rounds that are waited for.
    void end_turn();
    void down(Incarnation incarnation);

    [[nodiscard]] std::size_t open() const { return open_.size(); }
    // QoS 0 that found no room to wait for its leader's lease, ended with its leadership, or came
    // to who does not own its topic or may not act.
    [[nodiscard]] uint64_t dropped() const { return dropped_; }

    // Followers refuse their votes for 10 ticks of 100 ms after they heard their leader; they count
    // ticks, of which the first may be short, and clocks drift.
    static constexpr std::chrono::milliseconds kLeaderLease{700};
    static constexpr std::size_t kQos0RunsMax = 4096;  // of a shard, waiting
    static constexpr uint64_t kQos0BytesMax = 4ULL << 20;

  private:
    using Time = std::chrono::nanoseconds;
    struct Held {
        SharedBytes run;
        uint64_t round = 0;                                   // the first that begins after it came
        std::vector<std::pair<PortRef, Receipt>> receipts{};  // requests that came behind it
    };
    struct Shard {
        StreamAcceptor acceptor;
        OwnerGate gate;
        std::map<uint64_t, Time> rounds;  // under way, by when they began
        Time lease_until{0};
        bool lease_wanted = false;
        std::deque<Held> held;  // runs of QoS 0 that wait for the lease
        uint64_t held_bytes = 0;
    };
    // Who waits for an item.
    struct Open {
        PortRef loop;
        StreamAnswer answer;
        std::optional<HandOverDone> hand_over;  // an outbox, instead of a loop
    };
    void drop(const SharedBytes& run);
    void take_qos0(Shard& shard, const SharedBytes& run);
    // What came before that round began.
    void send_held(Shard& shard, uint64_t round);
    void take(const PortRef& from, const StreamName& name, ShardId id, Shard& shard,
              const StreamItem& item, bool witnessed);
    // Opens the gate for the next token, which is the current one from here on.
    Open& admit(ShardId id, Shard& shard, bool witnessed);
    void send(const std::vector<uint64_t>& tokens);
    // Nothing of the attempt is taken from that number on.
    void refuse(const PortRef& to, ShardId shard, uint32_t attempt, uint64_t from);

    StreamDeskHost& host_;
    std::map<ShardId, Shard> shards_;
    std::unordered_map<uint64_t, Open> open_;  // by token
    uint64_t next_token_ = 1;
    // While the newest item is distributed, and may be confirmed by a witness.
    std::optional<ShardId> distributing_;
    uint64_t next_round_ = 1;
    uint64_t dropped_ = 0;
};

}  // namespace quorate::cluster
