#include "tests/sim/replicated/state_checker.h"

#include <fmt/format.h>

namespace quorate::sim::replicated {

void StateChecker::look(const cluster::Group& group, const Machine& machine, const Disk& disk) {
    const Seen now{group.health() == cluster::GroupHealth::Stateless,
                   group.leader() == group.self(),
                   group.self(),
                   machine.loads(),
                   machine.entries(),
                   checkers_.cuts(replica_)};
    if (now.stateless != before_.stateless && stage_.tracing()) {
        stage_.note(
            fmt::format("replica {} {}", replica_ + 1,
                        now.stateless ? "has no state: " + group.failure() : "has a state"));
    }
    if (now.stateless && !before_.stateless) {
        ++stage_.counts[Count::StatesLost];
        if (before_.elected) ++stage_.counts[Count::StateLostByLeader];
        if (disk.state_sound() && !machine.load_unreadable() && !checkers_.is_lost(replica_))
            stage_.violate("R11: a replica gives up a sound state: " + group.failure());
    }
    if (now.stateless && group.leading()) stage_.violate("R11: a stateless replica serves");
    if (now.stateless && machine.is_witness())
        stage_.violate("R11: a stateless replica is a witness");
    if (before_.stateless && now.loads == before_.loads) check_without_state(now);
    before_ = now;
}

// It has had no state since the last look.
void StateChecker::check_without_state(const Seen& now) {
    if (now.self != before_.self) stage_.violate("R11: a damaged state costs the replica's ID");
    if (now.entries != before_.entries) stage_.violate("R11: a stateless replica applies entries");
    if (now.cuts != before_.cuts) stage_.violate("R11: a stateless replica cuts its log");
    if (now.elected && !before_.elected) ++stage_.counts[Count::StatelessElected];
}

}  // namespace quorate::sim::replicated
