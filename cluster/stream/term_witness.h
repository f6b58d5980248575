// A witness is a replica's report that it has taken part in no later term than the leader's. It can
// replace a round of heartbeats as proof of leadership.
//
// A leader of a later term needs the vote of somebody in each quorum. If the owner and the witness
// are a quorum, none had been elected when the witness was read, and so none knew a subscriber of
// a message that was read before that. No clock is involved, and no lease follows from it.
//
// Pure. Thread: any. Errors: none. Spec: R-1; Raft §6.4 (read-only queries).
#pragma once

#include <algorithm>
#include <span>

#include "cluster/mutants.h"
#include "cluster/raft/configuration.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

struct TermWitness {
    ReplicaId replica;
    Term term;
    bool operator==(const TermWitness&) const = default;
};

// Returns whether the leader and the witnesses of its term are a quorum. Requires: `leader` leads
// now and has committed an entry of its term, and `configuration` is the newest in its log,
// committed or not.
[[nodiscard]] inline bool confirm_together(std::span<const TermWitness> witnesses,
                                           const TermWitness& leader,
                                           const raft::Configuration& configuration) {
    const auto in_term = [&leader](const TermWitness& witness) {
        return witness.term == leader.term || mutated(RuleMutant::WitnessOfAnyTerm);
    };
    if (mutated(RuleMutant::WitnessWithoutQuorum)) return std::ranges::any_of(witnesses, in_term);
    return configuration.quorum([&](ReplicaId voter) {
        return voter == leader.replica ||
               std::ranges::any_of(witnesses, [&](const TermWitness& witness) {
                   return witness.replica == voter && in_term(witness);
               });
    });
}

[[nodiscard]] inline bool confirms(const TermWitness& witness, const TermWitness& leader,
                                   const raft::Configuration& configuration) {
    return confirm_together({&witness, 1}, leader, configuration);
}

}  // namespace quorate::cluster
