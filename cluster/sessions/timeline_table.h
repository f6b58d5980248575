// The Timelines of a shard's connectors, and the token that new numbers get.
//
// Thread: the shard's worker. Owner: ShardState. Errors: load() answers Corrupt with the key.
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
    // 0: the shard has never been alone.
    [[nodiscard]] uint64_t present() const { return of({}).token_of(UINT64_MAX); }

    struct Numbers {
        uint64_t next = 0;
        uint64_t kept = 0;
    };
    // As Timelines::begin(), unless the session is on that timeline.
    [[nodiscard]] bool begin(SessionId session, uint64_t token, Numbers numbers,
                             storage::StateBatch& batch);
    void erase(SessionId session, storage::StateBatch& batch);
    [[nodiscard]] const Timelines& of(SessionId session) const;

    void digest(RecordWriter& out) const;
    [[nodiscard]] Status load(const storage::StateStore& store);

  private:
    std::map<SessionId, Timelines> lists_;  // session 0 stands for the shard
};

}  // namespace quorate::cluster
