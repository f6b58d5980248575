// Deliberate bugs in sinks, one at a time, which tests/sim/sinks must catch. In the product
// `mutated` is constant false; see proto/base/mutants.h.
//
// Thread: one; the test's.
#pragma once

#include <cstdint>

#include "proto/base/mutants.h"

namespace quorate::broker::connector {

enum class SinkMutant : uint8_t {
    None,
    // SinkPump
    AckOnReceipt,         // a message is acknowledged when it enters the pump
    AckBeforeWrite,       // a batch is acknowledged before the far side confirms it
    CursorIgnored,        // messages up to the far side's cursor are written again
    NoFence,              // a connection is used without a fence
    RejectionRetried,     // a rejected batch is retried whole
    AckBeforeDeadLetter,  // a rejected message is acknowledged before its dead letter is committed
    WritePastDeadLetter,  // later messages are written before the dead letter is committed
    UncertainQos0Resent,  // QoS 0 is repeated after an uncertain commit
    BlameWithoutWitness,  // a message that fails alone is a dead letter
    BlameAtWitness,       // it is not tried again after the witness
    ProbeCountsAsStored,  // a probe that was rolled back is acknowledged
    OvertakerNotResent,   // a witness that overtook its own topic is not sent again
    // The cursor protocol
    ClaimAnyEpoch,       // a claim takes the cursor from a later epoch
    ClaimBySelect,       // the cursor is read without its lock, and batches overwrite it
    CursorByShard,       // the cursor's key lacks the cluster ID
    CursorByCluster,     // the cursor's key lacks the session ID
    RowCountIgnored,     // rows are written although the cursor did not move
    UncertainConfirmed,  // a commit without an answer counts as done
    NoTermination,       // a claim waits for the open transaction of a paused holder
    // Of the simulation's own Attach
    QueueUnlimited,  // the session is attached without the connector's queue limits
};

inline SinkMutant sink_mutant = SinkMutant::None;
[[nodiscard]] inline bool mutated(SinkMutant mutant) {
    return kWithMutants && sink_mutant == mutant;
}

}  // namespace quorate::broker::connector
