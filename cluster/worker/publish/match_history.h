// Remembers where an owner has sent the messages that their source may still send again, so that a
// resent message cannot follow a newer one of its topic to a new subscriber (G5).
//
// Message 1 goes to shard A. A client of shard B subscribes, and message 2 goes to A and B. If both
// are now resent, B drops 2 as a repeat and would take 1. So B gets a tombstone for 1 ahead of 2.
// That is the number without the message, which makes B drop 1 as a repeat too.
//
// Pure. Thread: the worker's. Owner: Owner. Errors: none. Bounded: by the windows of the sources,
// and in bytes. Beyond those it forgets the streams that were idle longest, which loses no message.
// Spec: R-5.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "cluster/routes/directory_table.h"
#include "cluster/sessions/outbox_source.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

// Whether a message goes to that shard as a command with its source, and not live. Handed over
// again, QoS 2 would otherwise come twice to who has subscribed for QoS 0.
[[nodiscard]] inline bool is_enqueued(mqtt::QoS qos, const ShardRoute& route) {
    return qos == mqtt::QoS::ExactlyOnce ||
           (qos == mqtt::QoS::AtLeastOnce && route.best_qos != mqtt::QoS::AtMostOnce);
}

// The places that filter repeats for subscriptions that are not shared.
struct Receivers {
    bool loops = false;              // those of the owner's node
    std::vector<ShardId> shards;     // ascending
    std::vector<Incarnation> nodes;  // ascending

    [[nodiscard]] bool empty() const { return !loops && shards.empty() && nodes.empty(); }
    bool operator==(const Receivers&) const = default;
};

struct Tombstone {
    OutboxNumber number;
    Receivers to;
    bool operator==(const Tombstone&) const = default;
};

class MatchHistory {
  public:
    explicit MatchHistory(uint64_t bytes_max) : bytes_max_(bytes_max) {}

    // Records the match of a message, whose topic has that hash. Returns the tombstones that have
    // to precede it, and counts them as sent.
    [[nodiscard]] std::vector<Tombstone> add(const OutboxSource& source, uint64_t topic,
                                             mqtt::QoS qos, const Destinations& matched);
    // Forgets the topics of a shard whose owner has changed.
    void forget(ShardId shard);

    [[nodiscard]] uint64_t bytes() const { return bytes_; }

  private:
    using Sent = std::map<std::pair<uint64_t, OutboxNumber>, Receivers>;
    using Topics = std::map<OutboxNumber, uint64_t>;
    struct Stream {
        // By topic and number. Each has at least the receivers of the next one of its topic.
        Sent sent;
        Topics topics;
        uint64_t bytes = 0;
        uint64_t used = 0;  // `uses_` at its last message
    };

    void erase(Stream& stream, Topics::iterator at);
    [[nodiscard]] Sent::iterator insert(Stream& stream, OutboxNumber number, uint64_t topic);
    void evict();

    uint64_t bytes_max_;
    uint64_t bytes_ = 0;
    uint64_t uses_ = 0;
    std::map<OutboxStream, Stream> streams_;
    // The memory of settled messages. Every QoS 1 message passes here, and should allocate none.
    std::vector<std::pair<Topics::node_type, Sent::node_type>> spare_;
};

}  // namespace quorate::cluster
