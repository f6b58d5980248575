// Live messages that wait for the retained messages of a new subscription: all of a memory session,
// and the QoS 0 of a durable one, whose shard holds the rest.
//
// A message waits if it matches a filter that is being replayed, or follows one that waits. It
// leaves when the replays that had begun before it have been written. If the messages outgrow their
// limits or a replay stalls, they leave at once, and the log says so.
//
// Thread: the loop's. Owner: the front-end. Errors: none. Bounded: half of the session's queue
// limits, counted in limits.queue_memory_bytes. Spec: R-4; docs/ordering.md.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "broker/frontend/access_desk.h"
#include "broker/mqtt/pending_queue.h"

namespace quorate::broker {

class LiveHolds {
  public:
    static constexpr LoopTime kStall{10'000};

    LiveHolds(LoopContext& loop, AccessDesk& access) : loop_(loop), access_(access) {}

    // Messages that match wait from now until end(). The ticket is 0 if nothing will be held.
    [[nodiscard]] uint64_t begin(Client& client, std::string_view filter);
    void end(Client& client, uint64_t ticket);
    void drop(Client& client);

    // For each live message. `retained`: the publisher's flag. False: the caller offers it.
    [[nodiscard]] bool keep(Client& client, const Offer& offer, bool retained) {
        return client.replay.holds && hold(client, offer, retained);
    }
    // For each message of a replay: sends it unless the client gets that value live.
    void offer_retained(Client& client, const Offer& offer);
    void on_page(const Client& client, const cluster::ReplayOutput& output);
    // Before a message of a durable session's queue is sent.
    void before_queued(Client& client, std::string_view topic);
    // After anything that may have written retained messages.
    void advance(Client& client);
    // Once a second.
    void sweep();

  private:
    struct Replay {
        std::string filter;
        uint64_t first = 0;  // the index of the first message that waits for it
    };
    struct Mark {
        uint64_t index = 0;
        uint64_t payload = 0;  // hash64
    };
    struct Hold {
        ClientKey client;
        std::map<uint64_t, Replay> replays;  // by ticket, so the oldest is first
        std::vector<uint64_t> ended;         // but their messages may not be written yet
        std::unique_ptr<PendingQueue> queue;
        uint64_t pushed = 0;
        uint64_t popped = 0;
        uint64_t qos0_bytes = 0;
        std::unordered_map<uint64_t, Mark>
            marks;  // by hash64 of the topic: its last retained value
        LoopTime began{0};
        LoopTime progress_at{0};
        bool abandoned = false;     // messages pass, and leave only their marks
        uint64_t in_channel = 0;    // Channel::dequeued() behind the last retained message; or 0
        MessageNumber last_queued;  // the same in a durable session's queue
        int64_t copies_due = 0;     // retained QoS 0 that its shard has sent
    };

    [[nodiscard]] Hold* find(const Client& client);
    void open(Client& client);
    [[nodiscard]] bool hold(Client& client, const Offer& offer, bool retained);
    // The option that leaves no room for the message; empty: it fits.
    [[nodiscard]] std::string_view exceeded(const Client& client, const Hold& of,
                                            const Offer& offer) const;
    // Offers the messages below that index. False: the connection has ended, and `of` with it.
    bool release(Client& client, Hold& of, uint64_t below = UINT64_MAX);
    void set_mark(Hold& of, const mqtt::MessageView& message);
    void offer_held(Client& client, const Hold& of, PendingQueue::Entry& entry);
    void abandon(Client& client, Hold& of, std::string_view option);

    LoopContext& loop_;
    AccessDesk& access_;
    std::vector<std::unique_ptr<Hold>> holds_;  // by slot; null: none
    std::size_t count_ = 0;                     // of those that exist
    uint64_t next_ticket_ = 1;
};

}  // namespace quorate::broker
