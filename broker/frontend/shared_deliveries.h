// Hands the messages of shared groups to this loop's members, and reports each outcome to the
// group's shard.
//
// Thread: the loop's. Owner: the front-end. Errors: a message that cannot be sent is returned.
#pragma once

#include <vector>

#include "broker/frontend/access_desk.h"
#include "proto/base/hash.h"

namespace quorate::broker {

class EnvelopeSender;

class SharedDeliveries {
  public:
    SharedDeliveries(LoopContext& loop, AccessDesk& access, SubscriptionDesk& subscriptions,
                     EnvelopeSender& envelopes)
        : loop_(loop), access_(access), subscriptions_(subscriptions), envelopes_(envelopes) {}

    void on_shared(const cluster::SharedDelivery& delivery);
    void shared_settled(Client& client, uint64_t ticket, AckKind kind);
    // The member has settled a message, or has room again.
    void note_progress(Client& client) const;
    // Tells groups whose member had no room that it has some again.
    void tell_room();

  private:
    struct NoRoom {
        ClientKey who;
        ShardId shard;
    };

    // A command to a clean session, or its end for a caller who waits, comes as if from a group
    // without a name. `client` is null unless it is connected.
    void on_direct(Client* client, const cluster::SharedDelivery& delivery);
    [[nodiscard]] bool has_room(Client& client, bool ordered = false) const;

    LoopContext& loop_;
    AccessDesk& access_;
    SubscriptionDesk& subscriptions_;
    EnvelopeSender& envelopes_;
    const uint64_t no_group_ = hash64(std::string_view());
    std::vector<NoRoom> no_room_;
};

}  // namespace quorate::broker
