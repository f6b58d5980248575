// What an event loop keeps about a client that works for declared queues.
//
// Thread: the event loop's. Owner: the Client; it is written by the JobDesk.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "broker/frontend/open_jobs.h"
#include "proto/mqtt/message.h"

namespace quorate::broker {

// A job that OpenJobs does not admit yet. In a durable session it has a place in the window.
struct HeldJob {
    OpenJobs::Job job;
    mqtt::Message message;  // with the retain flag that this client gets
    std::vector<uint32_t> subscription_ids;
    LoopTime taken_at{0};
    bool dup = false;
};

struct WorkerState {
    OpenJobs open;
    std::deque<HeldJob> held;
    cluster::WorkerLoad told;  // to the queues' shards
    uint16_t fixed_max = 0;    // the largest fixed prefetch of its queues
    uint16_t prefetch_min = cluster::WorkerLoad::kPrefetchMin;
    uint32_t unhurried_acks = 0;  // since the last that were sent at once
    std::string refusal;          // of the PUBACK that is being handled
    bool releases = false;        // It is listed for JobDesk::end_turn().
};

}  // namespace quorate::broker
