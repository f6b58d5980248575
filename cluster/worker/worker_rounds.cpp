// WorkerRouter: the rounds in which a quorum confirms that a shard is still led here.
#include <utility>

#include "cluster/worker/leader/shard_runner.h"
#include "cluster/worker/worker_router.h"

namespace quorate::cluster {

bool WorkerRouter::confirm(ShardId shard, uint64_t round) {
    ShardRunner* runner = leading_shard(shard);
    const auto done = [this, shard, round](bool led) { nodes_->round(shard, round, led); };
    if (runner == nullptr || !runner->confirm(done)) return false;
    round_begun_ = true;
    return true;
}

void WorkerRouter::answer_confirmed(ShardId shard, const Unconfirmed& what) {
    unconfirmed_[shard].push_back(what);
}

void WorkerRouter::confirm_answers() {
    std::erase_if(unconfirmed_, [this](const auto& entry) {
        ShardRunner* runner = leading_shard(entry.first);
        if (runner == nullptr) return true;
        const bool begun = runner->confirm([this, answers = entry.second](bool led) {
            if (!led) return;
            for (const Unconfirmed& what : answers)
                give(what);
        });
        round_begun_ = round_begun_ || begun;
        return begun;
    });
}

void WorkerRouter::give(const Unconfirmed& what) {
    if (const auto* done = std::get_if<HandOverDone>(&what)) return answer(*done);
    const auto& [asker, taken] = std::get<0>(what);
    answer(asker, taken);
}

}  // namespace quorate::cluster
