// Decides where a resent message may go once its topic has a newer retained value (G4).
//
// A retained write stores its *audience*: the shards and nodes whose routes matched then. Nobody
// else is owed the message, and anybody else may have read the newer value already. So the resend
// goes only to its audience, where those that have had it drop it as a repeat.
//
// A destination that has not had it may take it only before it sees a newer value. The owner that
// wrote it sent everything in order. So that is certain if this owner is the next one, and has
// shown nothing of the topic but earlier resends of the same stream.
//
// Pure. Thread: the worker's. Owner: Owner. Errors: none. Bounded: kSlots for each shard that is
// led. Topics that share a slot count as shown together, which errs on the safe side. Spec: R-2.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/routes/directory_table.h"
#include "cluster/sessions/outbox_source.h"
#include "cluster/worker/publish/match_history.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

// One node's time as the owner of a shard's topics.
struct Tenure {
    Incarnation node;
    Term term;
};

struct Audience {
    Term term;                       // of the owner that matched
    std::vector<Incarnation> nodes;  // ascending
    std::vector<ShardId> shards;     // ascending

    [[nodiscard]] static Audience of(mqtt::QoS qos, const Destinations& matched,
                                     const Tenure& owner);
    // The encoding is part of the stored format, and never empty.
    [[nodiscard]] std::string encode() const;
    [[nodiscard]] static Audience decode(std::string_view bytes);

    // Removes the others. Shared groups stay, since they get no retained messages. `self` is the
    // node of `matched.loops`.
    void narrow(Destinations& matched, mqtt::QoS qos, Incarnation self) const;
    bool operator==(const Audience&) const = default;
};

// The topics of which this owner has sent a retained value, live or in a page.
class ShownTopics {
  public:
    static constexpr std::size_t kSlots = 4096;

    void show(ShardId shard, uint64_t topic) { slot(shard, topic) = kShown; }
    // Notes a resend. Returns whether only resends of that stream, which are older, came before it.
    [[nodiscard]] bool resend(ShardId shard, uint64_t topic, const OutboxStream& stream);
    void forget(ShardId shard) { shards_.erase(shard); }

  private:
    static constexpr uint16_t kShown = UINT16_MAX;
    struct Shard {
        // 0, kShown, or the number of the one stream that has resent a message.
        std::vector<uint16_t> slots = std::vector<uint16_t>(kSlots);
        std::map<OutboxStream, uint16_t> streams;
    };
    [[nodiscard]] uint16_t& slot(ShardId shard, uint64_t topic) {
        // The low bits of the hash may be those that chose the shard.
        return shards_[shard].slots[(topic >> 24U) % kSlots];
    }

    std::map<ShardId, Shard> shards_;
};

}  // namespace quorate::cluster
