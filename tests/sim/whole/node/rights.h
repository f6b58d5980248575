// The access rules of the cluster on one node, followed as Reconfigurer::follow_rights does it:
// some time after `meta` has them the loops are given them, and when all are through `meta` is told
//
//
// *Thread*: one. *Owner*: Process.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/security/will_rights.h"
#include "cluster/node/meta_runner.h"
#include "cluster/worker/leader/queue_reconciler.h"
#include "cluster/worker/services/will_judge.h"
#include "tests/sim/whole/node/loops.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

class Rights {
  public:
    Rights(Stage& stage, uint32_t node, cluster::MetaRunner& meta, const Log& log);

    // Before the first client. `worker` is that of `meta`.
    // `queues_changed` tells the shards, as Cluster::set_queues does.
    void begin(Loops& loops, cluster::Worker& worker, Work queues_changed);
    // `meta` has other rules than those that are obeyed.
    void wake();
    // For the routers.
    [[nodiscard]] const cluster::WillJudge& will_judge() const { return judge_; }
    [[nodiscard]] const cluster::QueueDefinitions& queues() const { return queues_; }

  private:
    void follow();
    void obey(const cluster::MetaView& view);

    Stage& stage_;
    const uint32_t node_;
    cluster::MetaRunner& meta_;
    Random random_;
    broker::WillRights wills_;
    const cluster::WillJudge judge_;
    cluster::QueueDefinitions queues_;
    Work queues_changed_;
    Loops* loops_ = nullptr;
    cluster::Worker* worker_ = nullptr;
    uint64_t version_ = 0;
    uint32_t loops_behind_ = 0;
    bool following_ = false;
};

}  // namespace quorate::sim::whole
