// Holds live messages back until the retained messages of a new subscription are sent. That applies
// to all messages of a clean session, and to QoS 0 of a durable one, whose shard holds the rest.
//
// A message waits if it matches a filter that is being replayed, or follows one that waits. It
// leaves when the replays that had begun before it have been written. If the messages outgrow their
// limits or a replay stalls, the hold is abandoned: they leave at once, and the log says so.
//
// Thread: the event loop's. Owner: the front-end. Errors: none. Bounded: half of the session's
// queue limits, counted in limits.queue_memory_bytes. Spec: R-4; docs/ordering.md.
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

    // Holds matching messages until end(). Returns the ticket for end(), or 0 if nothing is held.
    [[nodiscard]] uint64_t begin(Client& client, std::string_view filter);
    void end(Client& client, uint64_t ticket);
    void drop(Client& client);

    // Takes each live message. Returns false if it is not held, so the caller must offer it.
    // `retained` is the publisher's RETAIN flag.
    [[nodiscard]] bool keep(Client& client, const Offer& offer, bool retained) {
        return client.replay.holds && hold(client, offer, retained);
    }
    // Sends a message of a replay, unless the client gets that value live.
    void offer_retained(Client& client, const Offer& offer);
    void on_page(const Client& client, const cluster::ReplayOutput& output);
    // A page's answer is no longer awaited, but its copies may have been sent all the same.
    void on_page_lost(const Client& client);
    // Must be called before a message of a durable session's queue is sent.
    void before_queued(Client& client, std::string_view topic);
    // Releases what may leave. Call it after anything that may have written retained messages.
    void advance(Client& client);
    // Runs once a second.
    void sweep();

  private:
    struct Replay {
        std::string filter;
        uint64_t first = 0;      // the index of the first message that waits for it
        bool uncounted = false;  // Copies may come that nobody has announced.
    };
    // Describes the last live message of a topic that was published with RETAIN.
    struct Mark {
        uint64_t index = 0;
        uint64_t payload = 0;  // hash64
    };
    struct Hold {
        ClientKey client;
        std::map<uint64_t, Replay> replays;  // by ticket, so the oldest is first
        std::vector<uint64_t> ended;  // finished replays whose messages may still be unwritten
        std::unique_ptr<PendingQueue> queue;
        uint64_t pushed = 0;
        uint64_t popped = 0;
        uint64_t qos0_bytes = 0;
        std::unordered_map<uint64_t, Mark> marks;  // by hash64 of the topic
        LoopTime began{0};
        LoopTime progress_at{0};
        bool abandoned = false;  // Messages pass at once, and leave only their marks.
        // What Channel::dequeued() will be once the last retained message has left; 0: none is
        // queued.
        uint64_t in_channel = 0;
        MessageNumber last_queued;  // the last retained message in a durable session's queue
        int64_t copies_due = 0;     // retained QoS 0 messages that the shard has announced
        LoopTime copies_until{0};   // Uncounted copies are awaited until then.
    };

    [[nodiscard]] Hold* find(const Client& client);
    void open(Client& client);
    [[nodiscard]] bool hold(Client& client, const Offer& offer, bool retained);
    // Returns the option whose limit the message would exceed, or an empty text if it fits.
    [[nodiscard]] std::string_view exceeded(const Client& client, const Hold& of,
                                            const Offer& offer) const;
    // Offers the messages before index `below`. Returns false if the connection has ended, which
    // destroys `of`.
    bool release(Client& client, Hold& of, uint64_t below = UINT64_MAX);
    void set_mark(Hold& of, const mqtt::MessageView& message);
    void offer_held(Client& client, const Hold& of, PendingQueue::Entry& entry);
    void abandon(Client& client, Hold& of, std::string_view option);

    LoopContext& loop_;
    AccessDesk& access_;
    std::vector<std::unique_ptr<Hold>> holds_;  // by slot; null: none
    std::size_t count_ = 0;                     // non-null entries of holds_
    uint64_t next_ticket_ = 1;
};

}  // namespace quorate::broker
