// The graceful stop of a process: as Drainer::drain, Broker::stop and ClusterNodes::leave.
#include <algorithm>

#include "tests/sim/whole/node/process.h"

namespace quorate::sim::whole {
namespace {

constexpr Micros kPoll_us = 20'000;
constexpr Micros kDrainFor_us = 10 * kSecond_us;
constexpr Micros kLeaveFor_us = 3 * kSecond_us;
constexpr Micros kFarewellFor_us = 1'500'000;

}  // namespace

void Process::leave(const Work& left) {
    fence_told_ = true;  // it ends its incarnation itself
    loops_->drain();
    await_clients(world_.stage.now() + kDrainFor_us, left);
}

void Process::await_clients(Micros until, const Work& left) {
    if (loops_->has_clients() && world_.stage.now() < until) {
        return world_.stage.after(kPoll_us, world_.node,
                                  [this, until, left] { await_clients(until, left); });
    }
    stop_loops();
    await_successors(world_.stage.now() + kLeaveFor_us, left);
}

void Process::await_successors(Micros until, const Work& left) {
    const bool pending = std::ranges::any_of(
        stewards_, [](const auto& each) { return each.second->awaits_successor(); });
    if (pending && world_.stage.now() < until) {
        return world_.stage.after(kPoll_us, world_.node,
                                  [this, until, left] { await_successors(until, left); });
    }
    // The first of the two ends this life, and the other with it.
    world_.stage.after(kFarewellFor_us, world_.node, left);
    questions_.ask(cluster::IncarnationDown{incarnation_}, kFarewellFor_us,
                   [this, left](const auto&) { world_.stage.after(1, world_.node, left); });
}

}  // namespace quorate::sim::whole
