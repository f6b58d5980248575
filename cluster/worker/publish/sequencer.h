// Keeps one publisher's messages in order across topics on a single node.
//
// A loop sends all messages of a connection to one worker for as long as any of them is under way.
// That worker's sequencer distributes them in the order of their arrival, whichever worker owns
// their topics. A retained message is written first:
//
//   sequencer ── write ──► the topic's owner: waits for the topic, commits Retain, holds the topic
//             ◄─ written ─┘
//   distributes it when it is the publisher's oldest ── release ──► the owner: next write
//
// Writes leave as soon as they arrive, so the retained messages of a burst share commits. The topic
// stays held until the message is distributed, so subscribers see a topic's values in the order in
// which they were written (G4).
//
// A message waits for older messages of its publisher and for older writes of its topic. This
// cannot deadlock: sequencers post their writes atomically (Outbound::post_atomically), so all
// owners agree on which write is older.
//
// Thread: its worker's. Owner: the StandaloneWorker. Errors: a refused write is the
// message's answer. Bounded by the credit of the loops. Spec: docs/ordering.md; R-2.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cluster/exchange/exchange.h"
#include "cluster/exchange/traffic.h"
#include "cluster/worker/publish/owner.h"

namespace quorate::cluster {

class Sequencer {
  public:
    // `unsent` tells whether a distributed message of the topic still waits to leave for some
    // shard. It may be null if messages never wait.
    Sequencer(Owner& owner, Outbound& outbound, const ShardLayout& layout,
              std::function<bool(std::string_view)> unsent = {})
        : owner_(owner), outbound_(outbound), layout_(layout), unsent_(std::move(unsent)) {}

    // Handles an item of WorkerParcel::owned. Returns false if its flags are not the sequencer's.
    [[nodiscard]] bool receive(PortRef from, Ticket ticket, uint8_t flags,
                               const mqtt::MessageView& message);
    // Handles an item of WorkerParcel::taken. Returns false if it does not answer a write.
    [[nodiscard]] bool on_taken(const TakenBatch::Taken& taken);
    // Offers an answer of this worker's Owner. Returns true if the sequencer will send it later.
    // `next_replay` is the ID of the worker's next page of retained messages for a durable session.
    [[nodiscard]] bool defer(PortRef asker, const TakenBatch::Taken& taken, uint64_t next_replay);
    // Returns true while the Owner distributes one of this sequencer's messages.
    [[nodiscard]] bool distributing() const { return distributing_; }

    // Call end_turn() before the iteration's parcels are posted, and after_flush() afterwards. All
    // pages below `oldest_replay` are applied. after_flush() returns true if it has added to the
    // parcels.
    void end_turn(uint64_t oldest_replay);
    [[nodiscard]] bool after_flush(uint64_t oldest_replay);

  private:
    // Marks the tickets of writes. The owner's own tokens have 56 bits.
    static constexpr Ticket kWriteBit = Ticket{1} << 61U;

    enum class State : uint8_t { Ready, Writing, Written, Refused };
    struct Item {
        LoopAsker asker;
        SharedBytes message;  // the encoded message
        bool skip_loops = false;
        State state = State::Ready;
        mqtt::ReasonCode code = mqtt::ReasonCode::Success;  // the reason, if the state is Refused
    };
    struct Write {
        uint64_t publisher = 0;
        Item* item = nullptr;
    };
    struct Reply {
        PortRef to;
        TakenBatch::Taken taken;
        // A write is answered after the pages that were read before it. They may hold an older
        // value of its topic, which must not follow the new one (G4).
        uint64_t next_replay = 0;
    };

    void publish(const LoopAsker& asker, const mqtt::MessageView& message, bool skip_loops);
    void advance(uint64_t publisher);
    void distribute(const LoopAsker& asker, const mqtt::MessageView& message, bool skip_loops);
    [[nodiscard]] WorkerId owner_of(std::string_view topic) const;
    [[nodiscard]] bool is_self(WorkerId worker) const;

    Owner& owner_;
    Outbound& outbound_;
    ShardLayout layout_;
    std::function<bool(std::string_view)> unsent_;
    std::unordered_map<uint64_t, std::deque<Item>> queues_;  // by publisher; none is empty
    std::unordered_map<Ticket, Write> writes_;               // writes that are unanswered
    uint64_t next_write_ = 0;
    bool distributing_ = false;
    std::deque<Reply> written_;  // this worker's answers to the writes of any sequencer
    // Both let another thread send a later message, so they leave after this iteration's parcels.
    std::vector<Reply> answers_;
    std::vector<std::string> releases_;
};

}  // namespace quorate::cluster
