// Holds the Timelines of a shard's connectors, and the token that new message numbers get.
//
// Thread: the shard's worker. Owner: ShardState. Errors: load() returns Corrupt with the key.
// Spec: G16.
#pragma once

#include <map>

#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "proto/base/timelines.h"
#include "storage/state_store.h"

namespace quorate::cluster {

class TimelineTable {
  public:
    void set_present(uint64_t token, storage::StateBatch& batch) {
        (void)begin({}, token, {1, 0}, batch);
    }
    // Returns the token for new numbers, or 0 if the shard has never begun a timeline.
    [[nodiscard]] uint64_t present() const { return of({}).token_of(UINT64_MAX); }

    struct Numbers {
        uint64_t next = 0;
        uint64_t kept = 0;
    };
    // Calls Timelines::begin(), unless the session is already on the timeline of `token`.
    [[nodiscard]] bool begin(SessionId session, uint64_t token, Numbers numbers,
                             storage::StateBatch& batch);
    void erase(SessionId session, storage::StateBatch& batch);
    [[nodiscard]] const Timelines& of(SessionId session) const;

    // Describes the last timeline that began while the shard was part of a cluster.
    struct Restart {
        uint64_t floor = 0;  // Outbox numbers and route serials continue above this.
        std::map<SessionId, Epoch> holders;  // These connections predate it and must attach again.
    };
    void set_restart(Restart restart, storage::StateBatch& batch);
    [[nodiscard]] const Restart& restart() const { return restart_; }
    [[nodiscard]] bool outdated(SessionId session, Epoch epoch) const {
        const auto found = restart_.holders.find(session);
        return found != restart_.holders.end() && found->second == epoch;
    }

    void digest(RecordWriter& out) const;
    [[nodiscard]] Status load(const storage::StateStore& store);

  private:
    void write_restart(RecordWriter& out) const;
    Status load_restart(const storage::StateStore& store);

    Restart restart_;
    std::map<SessionId, Timelines> lists_;  // session 0 stands for the shard
};

}  // namespace quorate::cluster
