// The one definition of "safe without this node", for each group. `restart-safe`, and with it the
// Helm chart, asks it of all groups, and a repair of those that it is going to discard.
//
// A group is safe without a node if the other voters that are whole, current and able to take over
// are a majority. A voter that holds a grant for a repair counts as lost. If the node's own replica
// is not whole either, it also counts on voters that serve beside a damaged file, provided that one
// is whole: otherwise two such nodes would wait for each other for ever.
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

enum class ReplicaCondition : uint8_t {  // the worst last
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
    std::map<NodeId, SurveyedReplica> replicas;  // of the nodes that have answered
    std::set<NodeId> stalled;                    // their leader says that they do not keep up
    bool led = false;
};

// What the nodes say of their replicas and of themselves at one moment.
struct ClusterSurvey {
    std::map<GroupId, SurveyedGroup> groups;
    std::map<NodeId, std::string> impaired;  // why a node could not take over from another at once
};

enum class Absence : uint8_t {
    Lasting,  // the replica may never return
    Brief,    // it keeps its data while its node repairs others: the group only has to go on
};

// Why the group needs that node, as a sentence without its subject; empty: it is safe without it.
[[nodiscard]] std::string why_needed(NodeId node, GroupId id, const MetaGroup& group,
                                     const ClusterSurvey& survey,
                                     Absence absence = Absence::Lasting);

}  // namespace quorate::cluster
