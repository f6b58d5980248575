// Schedules of R-1 in which a term witness replaces the leadership round.
#include "cluster/stream/owner_gate.h"
#include "cluster/stream/term_witness.h"
#include "tests/unit/catch.h"
#include "tests/unit/rules/network.h"

namespace quorate::cluster::rules {
namespace {

constexpr ReplicaId kLeading{1};
constexpr ReplicaId kVoter{2};
constexpr ReplicaId kLearner{4};
constexpr Term kTerm{5};

// An owner that never hears of its successor. Once that is elected it may have a subscriber whom
// this owner misses, so no publish that is read from then on may be answered.
struct WitnessScene {
    raft::Configuration configuration{{kLeading, kVoter, ReplicaId(3)}, {}, {kLearner}};
    OwnerGate gate;
    std::vector<uint64_t> answers;
    uint64_t last = 0;
    uint64_t first_unsafe = UINT64_MAX;

    WitnessScene() {
        gate.lead(kTerm);
        gate.first_entry_applied(kTerm);
    }
    void depose() { first_unsafe = last + 1; }
    [[nodiscard]] bool confirmed(const TermWitness& witness) const {
        return confirms(witness, {kLeading, kTerm}, configuration);
    }
    void publish_with(const TermWitness& witness) {
        REQUIRE(gate.open(++last, confirmed(witness)));
        gate.complete(last, answers);
    }
    uint64_t publish_and_ask() {
        REQUIRE(gate.open(++last));
        gate.await_witness(last);
        return last;
    }
    [[nodiscard]] Violation verdict() const {
        if (!answers.empty() && answers.back() >= first_unsafe) return "a deposed owner answered";
        if (answers.size() + 1 != first_unsafe) return "a confirmed publish was not answered";
        return {};
    }
};

Violation witness_from_before_the_publish() {
    WitnessScene scene;
    const uint64_t first = scene.publish_and_ask();
    // The voter answers in the owner's term, and then votes. Its answer is slow.
    scene.depose();
    const uint64_t second = scene.publish_and_ask();
    scene.gate.witnessed(first, scene.answers);
    scene.gate.complete(first, scene.answers);
    if (scene.gate.wants_round()) return "a round while a witness may still come";
    scene.gate.complete(second, scene.answers);
    if (const Violation found = scene.verdict(); !found.empty()) return found;
    if (!scene.gate.wants_round()) return "no round for what completed without a witness";
    return {};
}

TEST_CASE("A witness confirms no publish that was read after it", "[R-1][G3]") {
    schedule(witness_from_before_the_publish, {RuleMutant::OldWitness});
}

Violation witness_that_has_voted() {
    WitnessScene scene;
    scene.publish_with({kVoter, kTerm});
    scene.depose();
    scene.publish_with({kVoter, kTerm.next()});
    return scene.verdict();
}

TEST_CASE("A witness of a later term does not confirm a stale owner", "[R-1][G3]") {
    schedule(witness_that_has_voted, {RuleMutant::WitnessOfAnyTerm});
}

Violation learner_as_witness() {
    WitnessScene scene;
    scene.publish_with({kVoter, kTerm});
    scene.depose();  // by the two other voters
    scene.publish_with({kLearner, kTerm});
    scene.publish_with({kLeading, kTerm});
    return scene.verdict();
}

Violation witness_of_one_half() {
    WitnessScene scene;
    scene.publish_with({kVoter, kTerm});
    scene.configuration = {{kLeading, ReplicaId(3), kLearner}, scene.configuration.voters, {}};
    scene.depose();  // by the two that do not report
    scene.publish_with({kLearner, kTerm});
    return scene.verdict();
}

Violation one_witness_of_five() {
    WitnessScene scene;
    scene.configuration = {{kLeading, kVoter, ReplicaId(3), kLearner, ReplicaId(5)}};
    scene.depose();
    scene.publish_with({kVoter, kTerm});
    return scene.verdict();
}

TEST_CASE("A witness counts only where it makes a quorum with the owner", "[R-1][G3]") {
    schedule(learner_as_witness, {RuleMutant::WitnessWithoutQuorum});
    schedule(witness_of_one_half, {RuleMutant::WitnessWithoutQuorum});
    schedule(one_witness_of_five, {RuleMutant::WitnessWithoutQuorum});
}

}  // namespace
}  // namespace quorate::cluster::rules
