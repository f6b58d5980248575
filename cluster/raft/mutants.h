// Known bugs that can be switched on one at a time in builds for tests, so that a check that does
// not catch them is known to be worth nothing.
//
// In the product `mutated` is the constant false. In a build with QUORATE_MUTANTS,
// a test sets `active_mutant` before it makes nodes.
// *Thread*: one at a time. *Owner*: the test.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "proto/base/mutants.h"

namespace quorate::raft {

enum class Mutant : uint8_t {
    None,
    AcknowledgeBeforeDurable,     // §3.8: AppendEntriesReply leaves before its write is done
    VoteNotPersisted,             // §3.8: a restart forgets the vote
    CommitOldTermByCounting,      // §3.6.2
    ChangeBeforeOwnTerm,          // §4.1: before an entry of the own term is committed
    ChangeWhileInFlight,          // §4.1: a second change before the first is committed
    ChangeKeptOnTruncation,       // §4.1: a truncated configuration stays in force
    UncommittedChangeInSnapshot,  // §5.1: the newest configuration instead of the one at the cut
    SnapshotIndexOffByOne,        // §5.1: the snapshot claims one entry more than it holds
    ReadIdReused,                 // §6.4: a later read takes the id of an earlier one
    StaleCompletion,              // §10.2.1: a write of replaced entries makes new ones stable
    ApplyBeforeDurable,           // an entry is applied before the own disk holds it
    OwnVoteBeforeDurable,         // §3.8: a candidate counts itself at once
    OwnCopyBeforeDurable,         // §10.2.1: a leader counts what its disk does not hold yet
    VoteForShorterLog,            // §3.6.1
    VoteTwice,                    // §3.4: in one term
    JointByNewHalf,               // §4.3: the majority of the old voters is not asked
    LearnerCounts,                // §4.2.1: a learner's copy counts
    CampaignOnUncommittedChange,  // about the campaigner itself
    TransferToLaggard,            // §3.10: TimeoutNow before the target holds everything
    ReadBeforeOwnTerm,            // §6.4: before an entry of the own term is committed
    ReadWithoutQuorum,            // §6.4: nobody is asked
    CommitBeyondMatch,            // §3.5: a heartbeat names more than its receiver holds
    SnapshotKeepsConflictingSuffix,  // §5.1: entries above a snapshot that they do not continue
    StrangersHeard,                  // who is in no configuration counts
    ConflictIgnored,                 // whatever lies below the commit index is taken to match
    TermReusedAfterRestart,          // the first election after a start takes the next term
    FirstMajorityElects,             // it does not wait for the remaining voters
    StatelessAbstains,               // a damaged state costs the vote
    SnapshotDropsLaterEntries,       // those that are not known to be committed
    StatelessLeaderStays,            // it does not hand over
    StatelessLeaderKeepsShortLog,    // it hands over only to a replica with a state
    StatelessCuts,                   // as far as the damaged state had been flushed
    StatelessServes,                 // a leader goes on with its damaged state
    StatelessWitness,                // it confirms its leader's term to publishers
    LogReadErrorIsDamage,            // the replica stops
    StateReadErrorIsDamage,          // a leader that cannot read a snapshot drops its state
};

inline constexpr std::array<std::string_view, 37> kMutantNames = {
    "None",
    "AcknowledgeBeforeDurable",
    "VoteNotPersisted",
    "CommitOldTermByCounting",
    "ChangeBeforeOwnTerm",
    "ChangeWhileInFlight",
    "ChangeKeptOnTruncation",
    "UncommittedChangeInSnapshot",
    "SnapshotIndexOffByOne",
    "ReadIdReused",
    "StaleCompletion",
    "ApplyBeforeDurable",
    "OwnVoteBeforeDurable",
    "OwnCopyBeforeDurable",
    "VoteForShorterLog",
    "VoteTwice",
    "JointByNewHalf",
    "LearnerCounts",
    "CampaignOnUncommittedChange",
    "TransferToLaggard",
    "ReadBeforeOwnTerm",
    "ReadWithoutQuorum",
    "CommitBeyondMatch",
    "SnapshotKeepsConflictingSuffix",
    "StrangersHeard",
    "ConflictIgnored",
    "TermReusedAfterRestart",
    "FirstMajorityElects",
    "StatelessAbstains",
    "SnapshotDropsLaterEntries",
    "StatelessLeaderStays",
    "StatelessLeaderKeepsShortLog",
    "StatelessCuts",
    "StatelessServes",
    "StatelessWitness",
    "LogReadErrorIsDamage",
    "StateReadErrorIsDamage",
};

inline Mutant active_mutant = Mutant::None;
[[nodiscard]] inline bool mutated(Mutant mutant) {
    return kWithMutants && mutant == active_mutant;
}

}  // namespace quorate::raft
