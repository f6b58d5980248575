// What one connection has under way, as far as the order of its next packets depends on it.
//
// Thread: the loop's. Owner: the Client; only OrderBarrier changes it.
#pragma once

#include <cstdint>

#include "proto/base/ids.h"

namespace quorate::broker {

// What a publish or a receipt counts as until it is answered.
struct OrderMarks {
    bool in_turn = false;
    bool retained = false;
};

struct ConnectionOrder {
    uint32_t under_way = 0;  // publishes and receipts that are counted at all
    // Those that decide how the next publish travels. On a single node: a sequencer distributes
    // them. In a cluster: they are of an ordered topic, and all of the same one.
    uint32_t in_turn = 0;
    uint32_t retained = 0;
    uint32_t receipt_turn = 0;  // the loop's turn in which the last receipt was requested
    uint64_t topic = 0;         // hash64 of the topic of `in_turn`, in a cluster
    WorkerId worker;            // whose sequencer has `under_way`, on a single node
    bool waits : 1 = false;     // a packet waits in the channel's input
    bool has_waited : 1 = false;
    bool awaits_will : 1 = false;
    bool outbox_retains : 1 = false;  // a retained QoS 2 message may still be in the outbox
};

}  // namespace quorate::broker
