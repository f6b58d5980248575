// Hands the messages of shared groups to this loop's members, and reports each outcome to the
// group's shard.
//
// Thread: the event loop's. Owner: the front-end.
// Errors: a message that cannot be sent is returned to its group.
#pragma once

#include <vector>

#include "broker/frontend/access_desk.h"
#include "proto/base/hash.h"

namespace quorate::broker {

class EnvelopeSender;
class JobDesk;

class SharedDeliveries {
  public:
    SharedDeliveries(LoopContext& loop, AccessDesk& access, SubscriptionDesk& subscriptions,
                     EnvelopeSender& envelopes, JobDesk& jobs)
        : loop_(loop),
          access_(access),
          subscriptions_(subscriptions),
          envelopes_(envelopes),
          jobs_(jobs) {}

    void on_shared(const cluster::SharedDelivery& delivery);
    void shared_settled(uint64_t ticket, AckKind kind);
    void return_job(uint64_t ticket, cluster::JobFailure failure);
    // Records that the member has settled a message or made room in its window. For a second,
    // messages may then queue behind its full window; see has_room().
    void note_progress(Client& client) const;
    // Sends Room to each group that got NoRoom from a member which has room again.
    void tell_room();

  private:
    struct NoRoom {
        ClientKey who;
        ShardId shard;
        bool window_full = false;  // otherwise only its output was
    };

    // Handles a command to a clean session, or a command's outcome for a waiting caller. Both
    // arrive as deliveries of a group with an empty name. `client` is null unless it is connected.
    void on_direct(Client* client, const cluster::SharedDelivery& delivery);
    [[nodiscard]] bool has_room(Client& client, bool ordered = false) const;

    LoopContext& loop_;
    AccessDesk& access_;
    SubscriptionDesk& subscriptions_;
    EnvelopeSender& envelopes_;
    JobDesk& jobs_;
    const uint64_t no_group_ = hash64(std::string_view());
    std::vector<NoRoom> no_room_;
};

}  // namespace quorate::broker
