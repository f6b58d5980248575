// Deliberate mistakes, one rule taken out at a time: a test of a rule counts only when it fails
// with its mutant (reliability.md 2.7, and the last section of the rules).
//
// In the product `mutated` is constant false and costs nothing. With QUORATE_MUTANTS the mutant
// that `rule_mutant` names is in force.
//
// Thread: one; the test's.
#pragma once

#include <cstdint>

#include "proto/base/mutants.h"

namespace quorate::cluster {

enum class RuleMutant : uint8_t {
    None,
    NoTermFence,           // whoever listens accepts older terms of a source
    NoIncarnationFence,    // a node that is down may go on
    StaleRepeatSucceeds,   // a repeat of what was refused as stale is answered as applied
    AnswerUnconfirmed,     // the owner answers without confirming its leadership
    OldConfirmation,       // a confirmation begun before the publish was read counts
    AnswerIncomplete,      // the owner answers before every destination has the message
    OldWitness,            // a witness that was read before the publish counts
    WitnessOfAnyTerm,      // a witness of another term counts
    WitnessWithoutQuorum,  // a witness counts that makes no quorum with the owner
    PrevUnchecked,         // the owner's end takes any number of an attempt
    OldAttemptAnswers,     // answers to an earlier attempt settle what was sent again
    RetainedTwice,         // the shard writes a retained value again
    GapApplied,            // a number beyond the next is applied
    DuplicateApplied,      // a number is applied again
    SubackEarly,           // the second subscriber of a filter does not wait for the route
    RouteTakenForMade,     // a new leader takes what is wanted for made
    OlderRouteApplied,     // an older change of a route is applied over a newer one
    UnsubscribeIgnored,    // what a route leads to is not matched again
    SurveyJoinedLate,      // a filter shares the answers to a question that has left
    SurveyOldAnswer,       // an answer to an earlier survey counts
    SurveySilenceIsNone,   // a shard whose leader has not answered is skipped
    SurveyCutIsNone,       // a look at the index that ran out of steps has found nothing
    SurveyBeforeRoute,     // a resumed replay does not wait for its route
    JoinedPageUnfenced,    // only the first owner of a joined page is checked
    OutboxForgotten,       // what an earlier leader had to hand over is not handed over
    ReceivedIdDropped,     // identifiers of QoS 2 are dropped by time (14)
    ReceivedIdKept,        // PUBREL does not free the identifier
    RepeatsKept,           // the repeat filter is not pruned by (H, list)
    RepeatsIgnored,        // what comes again is taken again
    DropBelowMark,         // drop_oldest takes what may have been sent
    DetachedRefused,       // Detached of a holder for whom somebody waits is refused
    AttachAtOnce,          // a newcomer does not wait until the holder has let go
    IngestIntoLivePrefix,  // what is received is written over the state in use
    KeepReplicaId,         // a replica that lost what it promised goes on under its name
    CreditUnbounded,       // a loop publishes without credit
    LeaseFromGrant,        // a lease counts from when its grant was read (13)
    GrantUnconfirmed,      // a lease is granted without a quorum round
    LaggardGranted,        // who does not show pending entries still gets leases
    BehindMadeGranted,     // who has not shown what is made gets a lease
    NewLeaderMakesAtOnce,  // a new leader does not count the leases of the one before
    TableBeforeRead,       // the table was loaded before the bytes were read
    LanesNotLoaded,        // numbers of lanes are lost in a snapshot (20)
    HeardNotLoaded,        // heard terms are lost in a snapshot
    RepeatsNotLoaded,      // the repeat filter is lost in a snapshot (20)
    MarkNotLoaded,         // the mark of a queue is lost in a snapshot
    PubrecNotLoaded,       // which messages the client has said PUBREC to is lost
    PacketIdReused,        // an identifier that an old open entry holds is given again
    DropWithoutEviction,   // G11: a connected queue at its limit drops its oldest message
    TrimWhileConnected,    // G11: a trim counts although the client has returned
    ConnectorOverwritten,  // a connector is changed although its record is not the one that was
                           // read
    PartitionIgnored,      // a session takes the topics of other partitions too
    SelectorOfFirst,       // a route selects for the first subscriber of its filter only
    ModulusIgnored,        // selectors are united without a common modulus
    WiderSelectorEarly,    // SUBACK does not wait for a route that only selects more
    SelectorNotLoaded,     // the selector of a route that a shard wants is lost in a snapshot
    SelectorKeptAtAttach,  // a session that gets another partition keeps its routes
    SelectorsNotAdded,     // routes from before the feature level get no selector
    SelectorBeforeLevel,   // a route gets a selector that older nodes cannot read
    PromotedForAll,        // a promoted QoS 0 message reaches sessions that had it live
    PromotedOnlyAttached,  // QoS 0 is not promoted for a session that is offline
    ReleaseAllIgnored,     // a Release of packet ID 0 frees nothing
    StaleAckApplied,       // an Ack of an earlier epoch is answered Applied
    OlderWriterRetained,   // an older connection replaces the certificate of a newer one
    LetterRedelivered,     // the next holder gets a message that has a dead letter
    RedriveBesideQueued,   // a dead letter is redriven while its message is still queued
    RedriveByRejection,    // a redrive follows the order of the rejections
    TopicIdsNotLoaded,     // topic IDs are lost in a snapshot
    TopicIdReused,         // an ID that names another topic is answered as stored
    RefusedTopicRepeated,  // a repeat of a refused registration is answered as stored
    GatewayEpochIgnored,   // an earlier connection changes topic IDs and the will
    WokenWillAtNodeDown,   // a woken session does not sleep again when its node is down
    WakeWithoutSleep,      // a wake-up attaches a session that does not sleep
    WillAtSleep,           // the will is published when a sleep begins
    SleepTimerNotLoaded,   // the end of a sleep is lost in a snapshot
    SleeperLosesQos0,      // a woken session does not queue QoS 0
    PromotedByState,       // a promoted message reaches those that sleep when it is applied
    NotesNotLoaded,        // the gateway's notes are lost in a snapshot
    AssociationNotLoaded,  // a snapshot loses who keeps a DTLS association
    ExactlyOnceInParts,    // an owner sends QoS 2 and wills to parts
    PartRefusalIgnored,    // an owner acknowledges what a part has not taken
    StalledPartsRefuse,    // the backlog goes to the home while all members are away
    PartOnlyForwards,      // a part does not commit the messages of clean members
    Qos0MemberInPart,      // a part serves clean members of QoS 0
    PartKeepsLeaver,       // a part does not check its own shard's subscriptions
    PartTakesOldMember,    // a part takes a member whose subscription has changed since
    PartEndsWithMembers,   // a part without members drops its backlog
    PartIdIgnored,         // the part of an ended group serves the next one of that name
    PartNotLoaded,         // a snapshot loses which group a part belongs to
    UnmadePartListed,      // the route lists a part before its shard has the group's ID
    HomePickBeyondWindow,  // the home and the part together overfill a member's window
    HomeGetsNoRoom,        // a part with a backlog starves the home
    RoomAlwaysReported,    // the home hears of every acknowledgement
    HashSpreadsWithBacklog,  // parts overtake the backlog of a hash strategy
    LaggingPartKept,         // a slow member's backlog waits although others are idle
    BacklogAlwaysReturned,   // the home takes a backlog that nobody consumes
    NoEventAtNodeDown,       // G12: the clients of a node that is down get no `disconnected`
    NewcomerAnnouncedFirst,  // G12: a takeover announces the new connection before the old one ends
    EventsByOwnClock,        // G12: each replica dates events by its own clock
    EventsFillOutbox,        // G12: events take the room of wills and QoS 2 messages
    NoEndWhenEventsOff,      // G12: an announced connection gets no end after events are turned off
    ForwardWithoutOutputs,   // inputs are settled although the outbox takes no outputs
    ForwardOfOldEpoch,       // a superseded holder's Forward is applied
    ForwardRepeatApplied,    // every duplicate of a Forward is answered as applied
    ForwardFillsOutbox,      // outputs take the room of wills and QoS 2 messages
    HistoryWithoutRound,     // G13: a leader reads without a quorum's confirmation
    HistoryAgeByWallTime,    // G13: segments are deleted by the wall clock
    HistorySkipsDeleted,     // G13: a read passes over a deleted range in silence
    HistoryCutNotLoaded,     // G13: a snapshot loses what a purge has hidden
    SmallHolderPays,         // G17: a budget trims every holder
    StoredBeforeDurable,     // R5: a slow follower stores what its log does not hold yet
    SnapshotHidesConflict,   // a snapshot replaces committed entries that it lacks
    NumbersReused,      // G16: a shard that was down goes on with its outbox numbers and routes
    AnyRetainConfirms,  // a retained write that a later leader has applied confirms the owner
    SubackOnRefusedRoute,  // SUBACK leaves although the route's holder has rejected the route
    HeldWillNotLoaded,     // G6: a snapshot loses that a will is held for a planned move
    DiskJudgedAlone,       // a disk is slow whatever those of the other nodes do
    DowntimeJudgedAlone,   // G8: a leader that has just started believes its own wall clock
    SlowDiskLeads,         // a slow disk does not make its node unfit
    AttemptNotCounted,     // G18: a message that a worker leaves unacknowledged keeps its count
    QueueEndsWithMembers,  // G18: a declared queue ends with its last member
    RestoredQueueDeleted,  // G18: a queue is deleted because a restored `meta` lacks it
    NoReceiptAtEnd,        // G19: the commands of a session that ends get no receipt
    DelayedEarly,          // G20: a delayed message leaves with an earlier one
    NoTombstones,          // a resent message follows a newer one to a new subscriber
    TombstoneUnconfirmed,  // a deposed owner sends tombstones
    Qos1Unnumbered,        // destinations cannot recognize a resent QoS 1 message
    ReplacedToAll,         // a resent value that was replaced goes to new subscribers too
    ReplacedUnchecked,     // it follows the newer value to a destination that has missed it
};

inline RuleMutant rule_mutant = RuleMutant::None;
[[nodiscard]] inline bool mutated(RuleMutant mutant) {
    return kWithMutants && rule_mutant == mutant;
}

}  // namespace quorate::cluster
