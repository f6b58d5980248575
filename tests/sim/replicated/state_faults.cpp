#include "tests/sim/replicated/state_faults.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "tests/sim/kernel/named_random.h"

namespace quorate::sim::replicated {

StateFaults::StateFaults(Stage& stage, Replicas& replicas, Placement& placement)
    : stage_(stage),
      replicas_(replicas),
      placement_(placement),
      random_(named_random(stage.plan.seed, "state faults")) {}

uint64_t StateFaults::draw_nodes() {
    switch (random_.below(4)) {
        case 0:
            return uint64_t{1} << stage_.newest_leader;
        case 1:
            return uint64_t{1} << random_.below(replicas_.size());
        case 2:
            return random_.next();
        default:
            return UINT64_MAX;
    }
}

void StateFaults::begin_transfer() {
    Replica& leader = *replicas_[stage_.newest_leader];
    if (!leader.leads() || stage_.asleep(stage_.newest_leader)) return;
    const std::vector<ReplicaId> voters = leader.group().configuration().voters;
    if (leader.group().transfer(voters[random_.below(voters.size())]).ok()) leader.wake();
}

void StateFaults::damage_states() {
    if (random_.chance(1, 4)) begin_transfer();
    const uint64_t nodes = draw_nodes();
    const uint64_t first = random_.below(replicas_.size());
    for (uint64_t i = 0; i < replicas_.size(); ++i) {
        const auto node = static_cast<uint32_t>((first + i) % replicas_.size());
        if ((nodes >> node & 1) == 0 || !placement_.may_lose_state(node)) continue;
        if (stage_.tracing()) stage_.note(fmt::format("state of replica {} is damaged", node + 1));
        count_circumstances(*replicas_[node]);
        damage(*replicas_[node]);
    }
}

void StateFaults::count_circumstances(Replica& replica) {
    ++stage_.counts[Count::StatesDamaged];
    if (placement_.lacks_a_log()) ++stage_.counts[Count::StateDamagedBesideLostLog];
    if (!replica.takes_part()) return;
    const cluster::Group& group = replica.group();
    if (replica.receives_snapshot()) ++stage_.counts[Count::StateDamagedInSnapshot];
    if (group.configuration().joint()) ++stage_.counts[Count::StateDamagedInChange];
    if (group.transferring()) ++stage_.counts[Count::StateDamagedInTransfer];
    if (group.quiescent()) ++stage_.counts[Count::StateDamagedAsleep];
}

void StateFaults::damage(Replica& replica) {
    const uint64_t how = random_.below(6);
    if (how <= 1 && replica.running())
        replica.crash(1 + random_.below(stage_.plan.down_max_us), false);
    if (how == 0) return replica.disk().wipe_state();
    // This damage waits for the first read that comes past it.
    if (how <= 2 || !replica.sound()) return replica.disk().damage_state(random_);
    replica.disk().damage_state_at(
        dynamic_cast<storage::StateView&>(replica.group().state()).prefix());
    if (how == 3) return replica.machine().fail_next_entry();
    replica.machine().read_failed({ErrorCode::Corrupt, "a record is damaged"});
}

void StateFaults::fail_reads() {
    const Plan& plan = stage_.plan;
    const uint64_t stores = random_.below(3);
    const ReadErrors errors{.until = stage_.now + 1 + random_.below(plan.read_errors_max_us),
                            .one_in = one_of(random_, {1U, 1U, 4U, 20U, 20U}),
                            .log = stores != 1,
                            .state = stores != 0};
    const uint64_t nodes = draw_nodes();
    if (nodes == UINT64_MAX) ++stage_.counts[Count::ReadsFailEverywhere];
    for (std::size_t node = 0; node < replicas_.size(); ++node) {
        if ((nodes >> node & 1) != 0) replicas_[node]->disk().fail_reads(errors);
    }
}

}  // namespace quorate::sim::replicated
