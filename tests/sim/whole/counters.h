// What a run counts: a run in which an interesting thing never happened has proved nothing about
// it.
//
// *Thread*: a value.
#pragma once

#include <cstdint>
#include <string_view>

#include "tests/sim/kernel/counts.h"

namespace quorate::sim::whole {

enum class Count : uint8_t {
    Connects,
    SessionsResumed,
    Subscribed,
    Unsubscribed,
    PublishedQos0,
    PublishedQos1,
    PublishedQos2,
    Acknowledged,
    Refused,
    Delivered,
    Redelivered,
    PubrelsResumed,
    MemoryDelivered,
    WildcardDelivered,
    FromOtherNode,
    RetainedRead,
    RetainedSurveys,
    Wills,
    WillsVoid,
    GoodByes,
    TakenOver,
    Haunted,
    MinorityRefused,
    Expired,
    Learners,
    SharedDelivered,
    SharedHandedOn,
    TakenOverInFlight,
    PacketIdWrapped,
    WillDelayFailedOver,
    RouteWhileFenced,
    ScanOvertaken,
    DeniedLive,
    DeniedShared,
    DeniedQueued,
    DeniedRetained,
    DeniedPublish,
    DeniedWill,
    Evicted,
    Trimmed,
    LinksBegun,
    LinksBroken,
    LinkFull,
    BatchesLost,
    WritesLost,
    Crashes,
    Pauses,
    OwnerPaused,
    Partitions,
    Fenced,
    Rejoined,
    Joined,
    Drained,
    Decommissioned,
    Replaced,
    CopiesRemoved,
    TransferredUnderQos0,
    Mqtt31Connects,
    Mqtt3Resumed,
    Mqtt3Acknowledged,
    Mqtt3DurableDelivered,
    Mqtt3CleanDelivered,
    Mqtt3GoodByes,
    LargeDelivered,
    LargeParcels,
    LargeAppends,
    LargeSkipped,
    GracePeriods,
    BacklogUndisturbed,
    BacklogTransfers,
    BacklogDrains,
    BacklogRestarts,
    BacklogJoins,
    BacklogDecommissions,
    BacklogBrokenLinks,
    BacklogKills,
    BacklogPauses,
    BacklogPartitions,
    BacklogOutages,
    BacklogWills,
    ServedBesideStuck,
    AccountedPlain,
    AccountedCleanGroup,
    AccountedDurableGroup,
    AccountedMixedGroup,
    AccountedExpired,
    AccountedTooLarge,
    AccountedWithMember,
    ReplayedBeforeLive,
    LiveNotReplayed,
    GroupsAsleep,
};
constexpr uint32_t kCounts = static_cast<uint32_t>(Count::GroupsAsleep) + 1;

[[nodiscard]] std::string_view to_string(Count count);

using Counts = CountsOf<Count, kCounts>;

}  // namespace quorate::sim::whole
