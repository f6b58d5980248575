// What a run counts: a run in which an interesting thing never happened has proved nothing about
// it.
//
// *Thread*: a value.
#pragma once

#include <cstdint>
#include <string_view>

#include "tests/sim/kernel/counts.h"

namespace quorate::sim::replicated {

enum class Count : uint8_t {
    Leaders,
    LeaderWithTail,
    TailTruncated,
    Entries,
    Commands,
    Resends,
    ResentDuplicates,
    Gaps,
    FencedAnswers,
    StaleSources,
    IncarnationChanges,
    FalseSuspicions,
    LateFronts,
    Takeovers,
    TakeoversInFlight,
    TakeoversLeaving,
    LetGos,
    WillsSent,
    WillsCancelled,
    WillsAcrossFailOver,
    SessionsExpired,
    PubrelsResumed,
    Redelivered,
    PutRepeats,
    HandOverRepeats,
    SenderMidQos2,
    ReceiverMidQos2,
    Delivered,
    RetainedReads,
    Refused,
    StaleLeaderReads,
    Crashes,
    WritesLost,
    Replays,
    Flushes,
    SnapshotsInstalled,
    Damages,
    DamagesNoticed,
    Partitions,
    Breaks,
    PacketsLost,
    Pauses,
    LeaderPaused,
    Stalls,
    DiskFull,
    AppendsRefused,
    ChangesBegun,
    Newcomers,
    ReplicasRemoved,
    BegunAnew,
    DisksReplaced,
    CrashInJoint,
    SnapshotAfterSnapshot,
    PacketIdsWrapped,
    StatesCompared,
    LeasesTaken,
    LeasesResumed,
    Acts,
    ActsRefused,
    PausedBeforeAct,
    OldCopiesRefused,
    FallenAsleep,
    SyncsFailed,
    WritesWithoutRoom,
    FlushesFailed,
    StatesDamaged,
    StatesWiped,
    StateDamagedBesideLostLog,
    StateDamagedInSnapshot,
    StateDamagedInChange,
    StateDamagedInTransfer,
    StateDamagedAsleep,
    StatesLost,
    StateLostByLeader,
    MajorityStateless,
    StatelessElected,
    StatelessVotes,
    SnapshotKeptEntries,
    LogReadsFailed,
    StateReadsFailed,
    ReadsFailEverywhere,
    StartsRepeated,
    LoadsRepeated,
    HealedWithOneState,
    NoStateLeft,
    Upgrades,
    End,
};
constexpr uint32_t kCounts = static_cast<uint32_t>(Count::End);

[[nodiscard]] std::string_view to_string(Count count);

using Counts = CountsOf<Count, kCounts>;

}  // namespace quorate::sim::replicated
