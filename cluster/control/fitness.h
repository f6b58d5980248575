// Whether a node should lead: how its replicas present themselves to the leaders of their groups,
// and when it hands over what it leads.
//
//   Fit ──a second without leases, or without a word of a node that runs──► Doubtful ──► Unfit
//
// A leader may act only while its node has the leases of both tables, and others reach it only
// where links are. So what it leads goes to a node that is fit before the leases have run out.
// A doubtful node keeps what it leads and is given nothing. That step is there so that a fault that
// hits everybody, such as a dead leader of `meta`, moves nothing: by the time the first is unfit
// the others have told that they are in doubt, and there is nobody to hand over to.
//
// Pure functions. Thread: any. Errors: none. Spec: R-10 (leaders are handed over).
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "cluster/raft/messages.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

enum class Fitness : uint8_t {  // the worst last
    Fit,
    Doubtful,  // gets no leadership
    Unfit,     // and hands over to whoever is fit
    Leaving,   // and to anybody who stays
};

struct FitnessTimes {
    // From when the older of its two leases was asked for; they run out after 2.7 s.
    std::chrono::milliseconds lease_doubt{1000};
    std::chrono::milliseconds lease_unfit{1900};
    // Since the links heard of a node; they ask each half second.
    std::chrono::milliseconds unheard_doubt{1500};
    std::chrono::milliseconds unheard_unfit{2400};
};

// Beside the disks of the other nodes; see DiskJudge.
enum class DiskSpeed : uint8_t {
    Normal,
    Slow,
    Stalled,  // no write completes
};

// What a node knows of itself; nothing speaks against it where nothing is said.
struct NodeCondition {
    bool leaving = false;                   // it drains or stops
    std::chrono::nanoseconds lease_age{0};  // of the older table lease, valid or not
    std::chrono::nanoseconds unheard{0};    // the node that runs and was heard least lately
    DiskSpeed disk = DiskSpeed::Normal;
    bool disk_on_probation = false;
    bool damaged = false;  // its stores await a repair, and it could send no snapshot
    std::vector<NodeId> silent_peers;
    std::vector<NodeId> heard_peers{};
    bool founding = false;  // it waits for the leaders of a new cluster: see FoundingWait

    // Once for each other node that runs.
    void add_peer(NodeId peer, std::chrono::nanoseconds silence);
    // A peer whose answers are lost cannot know it, and calls itself fit. If all peers are silent,
    // the fault is more likely this node's.
    [[nodiscard]] bool suspects(NodeId peer) const;
};

[[nodiscard]] Fitness fitness(const NodeCondition& condition, const FitnessTimes& times = {});

[[nodiscard]] const char* to_string(Fitness fitness);

// The priority of its replicas: what leaders hear of it. That of a fit one is kNormalPriority.
[[nodiscard]] uint32_t priority_of(Fitness fitness);
// The way back.
[[nodiscard]] Fitness fitness_of(uint32_t priority);

}  // namespace quorate::cluster
