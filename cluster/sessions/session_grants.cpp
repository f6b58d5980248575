#include "cluster/sessions/session_grants.h"

#include <string>
#include <utility>

#include "cluster/topics/state_key.h"
#include "proto/base/hash.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kGrantVersion = 1;

StateKey grant_key(SessionId session) {
    return StateKey(Family::Grant).u64(session.value());
}

}  // namespace

const SessionGrant& SessionGrants::of(SessionId session) const {
    const auto found = all_.find(session);
    return found != all_.end() ? found->second : none_;
}

bool SessionGrants::change(SessionId session, const GrantChange& told, ClusterTime now,
                           storage::StateBatch& batch) {
    const SessionGrant& before = of(session);
    SessionGrant after{told.allowed, told.allowed, before.lost_at};
    if (!told.allowed.includes(before.allowed)) after.lost_at = now;
    if (now.value() < after.lost_at.value() + uint64_t{told.keep_s} * 1000)
        after.stored.add(before.stored);
    if (after == before) return false;
    const bool stores_others = after.stored != before.stored;
    if (after.stored.empty()) {
        erase(session, batch);
        return stores_others;
    }
    batch.put_with(grant_key(session).view(), [&after](RecordWriter& out) {
        out.u8(kGrantVersion);
        after.write(out);
    });
    all_.insert_or_assign(session, std::move(after));
    return stores_others;
}

void SessionGrants::erase(SessionId session, storage::StateBatch& batch) {
    if (all_.erase(session) > 0) batch.remove(grant_key(session).view());
}

uint64_t SessionGrants::digest() const {
    std::string bytes;
    RecordWriter out(bytes);
    for (const auto& [session, grant] : all_) {
        out.id(session);
        grant.write(out);
    }
    return hash64(bytes);
}

Status SessionGrants::load(const storage::StateStore& store) {
    Status result;
    const auto take = [&](std::string_view key, std::string_view value) {
        storage::KeyReader at(key);
        at.u8();
        const SessionId session(at.u64());
        RecordReader in(value);
        const uint8_t version = in.u8();
        all_[session] = SessionGrant::read(in);
        if (at.failed() || !at.rest().empty() || version != kGrantVersion || !in.finished())
            result = corrupt_record("grant of a session", key);
        return result.ok();
    };
    const Status scanned =
        store.scan(StateKey(Family::Grant).view(), family_end(Family::Grant), take);
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
