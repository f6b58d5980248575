// Runs check_invariants() of a ShardState or a MetaState, which tests do after each entry.
#pragma once

#include <string>

#include "cluster/mutants.h"
#include "proto/base/assert.h"
#include "proto/base/result.h"

namespace quorate::cluster::testing {

// Empty if all hold. A mutant is left to the checker that it is to prove.
template <typename State>
[[nodiscard]] std::string broken_invariant(const State& state) {
    if (rule_mutant != RuleMutant::None) return {};
    const Status status = state.check_invariants();
    return status.ok() ? std::string() : "invariant of " + status.error().message;
}

// For a caller that has nobody to report to.
template <typename State>
void assert_invariants(const State& state) {
    const std::string broken = broken_invariant(state);
    if (!broken.empty()) QUORATE_FATAL(broken.c_str());
}

}  // namespace quorate::cluster::testing
