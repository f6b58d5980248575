// Counts a connection's unanswered publishes, as far as its next packets have to wait for them.
//
// Thread: the event loop's. Owner: the Client; only OrderBarrier changes it.
#pragma once

#include <cstdint>

#include "proto/base/ids.h"

namespace quorate::broker {

// Says which counters of ConnectionOrder include a publish or a receipt until it is answered.
struct OrderMarks {
    bool in_turn = false;
    bool retained = false;
};

struct ConnectionOrder {
    uint32_t under_way = 0;  // all publishes and receipts that are counted
    // Counts those that decide how the next publish travels. On a single node, a sequencer
    // distributes them. In a cluster, they all belong to the same ordered topic.
    uint32_t in_turn = 0;
    uint32_t retained = 0;
    uint32_t receipt_turn = 0;  // the loop iteration in which the last receipt was requested
    uint64_t topic = 0;         // hash64 of the topic that `in_turn` counts, in a cluster
    WorkerId worker;            // On a single node, this worker's sequencer has `under_way`.
    bool waits : 1 = false;     // a packet waits in the channel's input
    bool has_waited : 1 = false;
    bool awaits_will : 1 = false;
    bool outbox_retains : 1 = false;  // a retained QoS 2 message may still be in the outbox
};

}  // namespace quorate::broker
