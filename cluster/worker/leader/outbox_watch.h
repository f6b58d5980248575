// Tells connections when a shard's outbox has published their client's wills or retained QoS 2
// messages, which their next packets wait for.
//
// An entry counts as published when its OutboxDone is applied: no leader hands it over after that.
//
// Thread: the shard's worker. Owner: the ShardRunner. Errors: none; a loop repeats its query, so a
// new leader starts with no watchers. Bounded: one watcher for each awaited key of the outbox.
// Spec: docs/ordering.md.
#pragma once

#include <map>

#include "cluster/exchange/traffic.h"
#include "cluster/sessions/outbox.h"

namespace quorate::cluster {

class ShardState;
class WorkerServices;

class OutboxWatch {
  public:
    explicit OutboxWatch(WorkerServices& services) : services_(services) {}

    // Reports at once. If the entries are not done yet, reports again when they are.
    void query(const OutboxQuery& asked, const ShardState& state);
    // Call it after entries of the outbox were finished.
    void outbox_moved(const ShardState& state);
    void clear() { watchers_.clear(); }

  private:
    void send(OutboxReport report);

    WorkerServices& services_;
    std::map<AwaitKey, OutboxQuery> watchers_;
};

}  // namespace quorate::cluster
