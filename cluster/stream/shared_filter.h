// At a loop among other nodes: which messages of shared groups have come for its members before,
// and what became of each.
//
// A group's leader sends a message again when a link broke, since it or its answer may be lost; the
// next leader sends again what its predecessor had picked from the group's replicated queue. A
// member gets it once, and what became of it is told again.
//
//   arrived ─► New: to the member ─► settled(): told ─► forgotten when leaders know that it is done
//          ├► Waiting: the member has it; whoever asked last is told when it is settled
//          └► Settled: told again
//
// What a leader holds in memory alone is named by its term and number; what it picked from the
// queue by the number in the shard's outbox, which every leader knows. Leaders' tickets begin anew
// with each, so the member's connection is given the filter's own.
//
// Pure. Thread: the loop's. Owner: the loop's port. Errors: verdicts; what a peer says is checked,
// never asserted. Bounded: `waiting_max` messages that members have, beyond which they are for
// other members; and of each shard the picked ones that its outbox may still hold, and the last
// `settled_max` others that were settled. A leader sends again as soon as the link is back, and
// what it had on its way before that is less. Spec: R-0, R-5, rules "Shared groups" and "Nodes as
// destinations".
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>

#include "cluster/sessions/outbox_source.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

// The name of one message on its way from a group's leader to a member.
struct SharedName {
    ShardId shard;                       // of the group
    Term term;                           // of its leader
    uint64_t number = 0;                 // from 1 in each term
    uint64_t done = 0;                   // every number up to it is settled
    std::optional<OutboxSource> source;  // of what was picked from the group's queue
};

class SharedFilter {
  public:
    // What became of a message; the filter only keeps it.
    using Outcome = uint8_t;

    enum class Kind : uint8_t {
        New,      // to the member, under `ticket`
        Waiting,  // the member has it
        Settled,  // with `outcome`
        Stale,    // of an earlier leader: nobody waits for an answer
        Full,     // not taken
    };
    struct Verdict {
        Kind kind = Kind::Stale;
        uint64_t ticket = 0;
        Outcome outcome = 0;
    };
    // To whom settled() is to be told.
    struct Asker {
        Term term;
        uint64_t ticket = 0;
    };

    struct Limits {
        std::size_t waiting_max = 262'144;
        std::size_t settled_max = 16'384;
    };
    // `done`: what is told of a picked message that its shard knows to be done.
    SharedFilter(uint32_t shards, Outcome done) : SharedFilter(shards, done, Limits{}) {}
    SharedFilter(uint32_t shards, Outcome done, const Limits& limits)
        : shards_(shards), done_(done), limits_(limits) {}

    // `ticket`: the leader's. Requires: name.number != 0.
    [[nodiscard]] Verdict arrived(const SharedName& name, uint64_t ticket);
    // False: an earlier leader than one that was heard. An accepted term is the least from now on.
    [[nodiscard]] bool hear(ShardId shard, Term term);
    // Of a picked message at QoS 0, which nobody settles. Every leader sends those in order.
    [[nodiscard]] bool repeats_qos0(ShardId shard, const OutboxSource& source);
    // Nothing: nobody asks for it now.
    [[nodiscard]] std::optional<Asker> settled(uint64_t ticket, Outcome outcome);

    [[nodiscard]] std::size_t size() const { return entries_.size(); }

  private:
    struct Key {
        ShardId shard;
        bool picked = false;
        uint64_t era = 0;  // the leader's term, or the generation of the shard's outbox
        uint64_t number = 0;
        auto operator<=>(const Key&) const = default;
    };
    struct Entry {
        Asker asker;
        uint64_t own = 0;
        std::optional<Outcome> outcome;
    };
    // What is known of a shard's outbox to this node: numbers up to `high` are done but for `open`.
    struct Outbox {
        OutboxNumber high;
        std::set<OutboxNumber> open;
        OutboxNumber last_qos0;

        [[nodiscard]] bool done(OutboxNumber n) const { return n <= high && !open.contains(n); }
    };
    static Key key_of(const SharedName& name);
    void learn(const SharedName& name);
    void keep_settled(const Key& key);
    void forget_held(const SharedName& name);
    void forget_picked(ShardId shard, uint64_t generation, const Outbox& outbox);

    uint32_t shards_;
    Outcome done_;
    Limits limits_;
    std::map<ShardId, Term> heard_;
    std::map<std::pair<ShardId, uint64_t>, Outbox> outboxes_;  // by shard and generation
    std::map<Key, Entry> entries_;
    std::map<ShardId, std::deque<Key>> settled_;   // the last ones, some of them forgotten
    std::unordered_map<uint64_t, Key> unsettled_;  // by own ticket
    uint64_t next_ = 1;
};

}  // namespace quorate::cluster
