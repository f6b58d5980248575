// Defines when a group is "safe without a node". `restart-safe`, which the Helm chart uses, checks
// this for all groups. A repair checks it for the groups whose replicas it is going to discard.
//
// A group is safe without a node if the other voters that are whole, current and able to take over
// are a majority. A voter that holds a grant for a repair counts as lost. If the node's own replica
// is not whole either, voters that still serve despite a damaged file count too, provided that one
// voter is whole. Otherwise two damaged nodes would wait for each other forever.
//
// Pure functions. Thread: any. Errors: none. Spec: R-8.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "cluster/meta/meta_records.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

enum class ReplicaCondition : uint8_t {  // ordered from best to worst
    Whole,
    Damaged,    // it serves, but needs a file that is damaged
    Stateless,  // it only votes and stores entries
    Out,        // it has stopped, or is still being built
};

struct SurveyedReplica {
    ReplicaCondition condition = ReplicaCondition::Out;
    LogIndex committed{};
};

struct SurveyedGroup {
    std::map<NodeId, SurveyedReplica> replicas;  // Only nodes that have answered are listed.
    std::set<NodeId> stalled;                    // The leader reports that these nodes fall behind.
    bool led = false;
};

// Holds what the nodes report about themselves and their replicas at one moment.
struct ClusterSurvey {
    std::map<GroupId, SurveyedGroup> groups;
    std::map<NodeId, std::string> impaired;  // Says why a node cannot take over at once.
};

enum class Absence : uint8_t {
    Lasting,  // the replica may never return
    Brief,    // The replica keeps its data while its node repairs others; service must go on.
};

// Returns why the group needs `node`, as a sentence that lacks its subject ("would lose its quorum:
// ..."). Returns an empty string if the group is safe without the node.
[[nodiscard]] std::string why_needed(NodeId node, GroupId id, const MetaGroup& group,
                                     const ClusterSurvey& survey,
                                     Absence absence = Absence::Lasting);

}  // namespace quorate::cluster
