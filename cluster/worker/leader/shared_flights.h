// Messages of shared groups that members have, or that are on their way to them, and that are not
// settled: held by the leader of the groups' shard.
//
// Each has a ticket, by which its member settles it, and among other nodes a number of this term:
// what a broken link may have lost is sent again, and the member's loop knows by the number what
// has come before (cluster/stream/shared_filter.h).
//
// Thread: the shard's worker. Owner: the SharedLeader. Errors: none. Bounded by the windows of
// members. Spec, rules "Shared groups".
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/sessions/outbox_source.h"
#include "cluster/topics/destination.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/mqtt/types.h"

namespace quorate::cluster {

struct LedSharedGroup;  // in shared_leader.h

struct SharedFlight {
    LedSharedGroup* group = nullptr;  // null: a free place
    Destination member;
    SharedBytes message;     // empty if the outbox has it
    ClusterTime expires_at;  // 0: never
    mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
    std::optional<OutboxSource> source{};  // of an outbox entry
    uint64_t number = 0;                   // given by take_off
    uint32_t generation = 0;
    uint64_t payload_bytes = 0;
};

class SharedFlights {
  public:
    // `numbered`: there are other nodes.
    explicit SharedFlights(bool numbered) : numbered_(numbered) {}

    // The place of a message that a member gets; its ticket names it until it lands.
    uint64_t take_off(SharedFlight flight);
    // Null: it has landed. Valid until the next take_off.
    [[nodiscard]] SharedFlight* find(uint64_t ticket);
    // Requires: find(ticket) != null.
    [[nodiscard]] SharedFlight land(uint64_t ticket);
    // All have; numbers begin anew.
    void clear();

    [[nodiscard]] bool any(const LedSharedGroup& group) const;
    [[nodiscard]] std::size_t count(const LedSharedGroup& group, const Destination& member) const;
    // Of the messages that are held here.
    [[nodiscard]] uint64_t bytes() const { return bytes_; }
    // Every number up to it has landed.
    [[nodiscard]] uint64_t done() const {
        return open_.empty() ? last_number_ : open_.begin()->first - 1;
    }
    // Tickets in the order of take_off. Only when numbered.
    [[nodiscard]] std::vector<uint64_t> tickets() const;

  private:
    [[nodiscard]] uint64_t ticket_of(uint32_t index) const;

    bool numbered_;
    std::vector<SharedFlight> flights_;  // a ticket is the place's generation and 1 + its index
    std::vector<uint32_t> free_;
    std::map<uint64_t, uint32_t> open_;  // by number: the index
    uint64_t last_number_ = 0;
    uint64_t bytes_ = 0;
};

}  // namespace quorate::cluster
