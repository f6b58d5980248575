// What guests need who play a story of their own, when all other clients are settled.
//
// *Thread*: one. *Owner*: the simulation.
#pragma once

#include <functional>

#include "tests/sim/whole/checkers/ledger.h"
#include "tests/sim/whole/clients/lines.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

struct Epilogue {
    Stage& stage;
    Lines& lines;
    Ledger& ledger;
    // Lets time pass until that is so. False: something is violated.
    std::function<bool(const std::function<bool()>&)> until;
    // Ends the process that leads the shard, for a moment. False: nobody leads it.
    std::function<bool(ShardId)> disturb;
    // Begins a planned transfer of the shard's leadership. False: none has begun.
    std::function<bool(ShardId)> transfer;
    // Identifies the node that leads the shard. Null: nobody leads it.
    std::function<const void*(ShardId)> leader;
};

}  // namespace quorate::sim::whole
