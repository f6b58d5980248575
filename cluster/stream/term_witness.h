// A replica's word that it has taken part in no later term, which can replace a leadership round.
//
// A leader of a later term needs the vote of somebody in each quorum. If the owner and the witness
// are a quorum, none had been elected when the witness was read, and so none knew a subscriber of
// a message that was read before that. No clock is involved, and no lease follows from it.
//
// Pure. Thread: any. Errors: none. Spec: R-1; Raft §6.4 (read-only queries).
#pragma once

#include "cluster/mutants.h"
#include "cluster/raft/configuration.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

struct TermWitness {
    ReplicaId replica;
    Term term;
    bool operator==(const TermWitness&) const = default;
};

// Requires: `leader` leads now, has committed an entry of its term, and `configuration` is the
// newest in its log, committed or not.
[[nodiscard]] inline bool confirms(const TermWitness& witness, const TermWitness& leader,
                                   const raft::Configuration& configuration) {
    if (witness.term != leader.term && !mutated(RuleMutant::WitnessOfAnyTerm)) return false;
    if (mutated(RuleMutant::WitnessWithoutQuorum)) return true;
    return configuration.quorum(
        [&](ReplicaId voter) { return voter == leader.replica || voter == witness.replica; });
}

}  // namespace quorate::cluster
