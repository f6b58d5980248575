// Keeps the grants that shards check in step with the access rules, for this loop's clients outside
// tenants. A durable session's grant is in its shard, and a clean session's in each of its groups.
//
// A durable session goes on storing a tenant that it has lost for auth.suspend_for, so that a
// mistake in the rules costs no message. Only a connection ends that, as it does a suspension.
//
// Thread: the event loop's. Owner: the SubscriptionDesk. Errors: what a lane or a shard refuses is
// tried again each second. Bounded: one entry for each client that has a grant. Spec: G9, R-22.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "broker/frontend/access_desk.h"
#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class GrantDesk {
  public:
    GrantDesk(LoopContext& loop, AccessDesk& access) : loop_(loop), access_(access) {}

    // By the rules in force. Nothing: no wall applies to the client, or the cluster has none yet.
    [[nodiscard]] std::optional<mqtt::TenantGrant> grant_of(const Client& client) const;

    // The next five are for durable sessions.
    void resumed(const Client& client, const cluster::AttachResult& session);
    // Adds the grant to the command and sends it. False: the lane is full.
    [[nodiscard]] bool send(const Client& client, uint64_t token, cluster::Subscribe& body);
    // Tells the shard if the rules give the client another grant than it knows.
    void review(const Client& client);
    // Returns true if the token is that of a command which only changed a grant.
    bool on_answer(uint64_t token, bool applied);
    // A Subscribe has not been applied, so the shard may lack its grant.
    void on_refused(const Client& client);

    // For a clean session. Returns true if its groups know another grant than it has now.
    [[nodiscard]] bool groups_are_behind(const Client& client) const;
    void told_groups(const Client& client, const std::optional<mqtt::TenantGrant>& grant);

    // For a command that only changes a grant; waits() is true until its answer.
    [[nodiscard]] uint64_t next_token() { return next_token_ += 2; }
    void await(uint64_t token, const Client& client) { changes_.emplace(token, client.key()); }

    void drop(const Client& client) { told_.erase(client.slot()); }
    // Runs once a second.
    void sweep();
    // Whether a shard has yet to confirm a change of a grant.
    [[nodiscard]] bool waits() const { return !changes_.empty(); }

  private:
    // No other command of the SubscriptionDesk has a token this high.
    static constexpr uint64_t kFirstToken = uint64_t{1} << 54U;

    struct Told {
        mqtt::TenantGrant allowed;
        std::optional<LoopTime> lapses_at{};  // The shard stores more than that until then.
        bool in_doubt = false;                // The shard may know another grant.
    };

    [[nodiscard]] const mqtt::TenantGrant& told_of(const Client& client) const;
    void tell(const Client& client);
    void note_sent(const Client& client, const cluster::GrantChange& change);

    LoopContext& loop_;
    AccessDesk& access_;
    std::map<uint32_t, Told> told_;  // by the slot of their client, until it detaches
    std::map<uint64_t, ClientKey> changes_;
    uint64_t next_token_ = kFirstToken;  // even, like all of the SubscriptionDesk
};

}  // namespace quorate::broker
