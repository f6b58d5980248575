// Holds the grants of the durable sessions outside tenants. Most sessions have none, and cost
// nothing here.
//
// Thread: the shard's worker. Owner: ShardState. Errors: load answers Corrupt with the key.
// Spec: G9, R-22.
#pragma once

#include <cstdint>
#include <map>

#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "proto/mqtt/tenant_grant.h"

namespace quorate::storage {
class StateBatch;
class StateStore;
}  // namespace quorate::storage

namespace quorate::cluster {

struct SessionGrant {
    mqtt::TenantGrant allowed;  // by the rules, when the session's connection last said so
    // What its subscriptions store. It includes `allowed`, and keeps a tenant that the rules have
    // taken away for a while, since that may be a mistake.
    mqtt::TenantGrant stored;
    ClusterTime lost_at;  // when `allowed` last lost a tenant

    bool operator==(const SessionGrant&) const = default;

    void write(RecordWriter& out) const {
        allowed.write(out);
        stored.write(out);
        out.id(lost_at);
    }
    [[nodiscard]] static SessionGrant read(RecordReader& in) {
        SessionGrant grant{mqtt::TenantGrant::read(in), mqtt::TenantGrant::read(in),
                           in.id<ClusterTime>()};
        if (grant.stored.empty() || !grant.stored.includes(grant.allowed)) in.fail();
        return grant;
    }
};

// What a connection says of its session's grant.
struct GrantChange {
    mqtt::TenantGrant allowed;
    uint32_t keep_s = 0;  // A tenant that was lost at least this long ago is no longer stored.
};

class SessionGrants {
  public:
    // It is empty for a session without one, and lives until the next change.
    [[nodiscard]] const SessionGrant& of(SessionId session) const;
    // Returns true if the session now stores other tenants than before.
    bool change(SessionId session, const GrantChange& told, ClusterTime now,
                storage::StateBatch& batch);
    void erase(SessionId session, storage::StateBatch& batch);

    [[nodiscard]] const std::map<SessionId, SessionGrant>& all() const { return all_; }
    [[nodiscard]] uint64_t digest() const;
    [[nodiscard]] Status load(const storage::StateStore& store);

  private:
    std::map<SessionId, SessionGrant> all_;
    SessionGrant none_;
};

}  // namespace quorate::cluster
