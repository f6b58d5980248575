// Deliberate mistakes of the bridge, each of which a schedule of tests/sim/bridge must catch. In
// the product `mutated` is constant false.
#pragma once

#include <cstdint>

#include "proto/base/mutants.h"

namespace quorate::broker::connector::bridge {

enum class Mutant : uint8_t {
    None,
    NoFence,             // data follows CONNACK at once
    CleanStart,          // every CONNECT ends the remote session
    OwnPacketIds,        // each holder has packet IDs of its own
    AckOnWrite,          // a message leaves the queue before the remote has confirmed it
    EarlyPubrel,         // PUBREL leaves before PUBREC is committed
    LossUncounted,       // Session Present 0 is not reported
    IdsKept,             // inbound QoS 2 IDs outlive the remote session
    SubscribeOnce,       // Session Present 1 is taken to mean that the subscriptions exist
    HeldIdIsRepeat,      // also with DUP 0
    LeftoverIdKept,      // an ID that an earlier queue left at the remote is not released
    AckBeforeTaken,      // an inbound message is acknowledged before the broker has it
    RejectionRetried,    // a message that is rejected for good is sent again
    LetterNotAwaited,    // a rejected message leaves the queue before its dead letter is committed
    NoGoBack,            // messages that passed a refused one are not repeated after it
    DenialBlamed,        // a denied message is rejected although no other one was accepted
    WindowKept,          // a timeout leaves the number of messages in flight as it is
    NoReplay,            // retained messages are forwarded only once
    NoMark,              // a later holder is not told that retained messages may be missing
    LiveValueForgotten,  // retained QoS 0 is not kept until the remote has it
    SubscribeBeforeBacklog,  // the remote's retained messages arrive before it has our changes
    ReplayBeforeImport,      // ours leave before its changes have arrived
    CrossingKept,            // retained values that have crossed stay swapped
};

inline Mutant bridge_mutant = Mutant::None;
[[nodiscard]] inline bool mutated(Mutant mutant) {
    return kWithMutants && bridge_mutant == mutant;
}

}  // namespace quorate::broker::connector::bridge
