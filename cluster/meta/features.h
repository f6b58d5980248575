// The feature gate: what a cluster may write and send, so that a release runs beside the next one.
//
// Each start of a node tells `meta` the highest level it understands. The cluster's level is that
// of its oldest member, running or not, and never falls: what was written under it stays in logs
// and state, so a node below it is not started. Whatever the previous release could not read (a
// command, a record, an item on a link) gets the next level here. A state machine's new rules begin
// at a log entry; elsewhere, ask for the level where the command or definition is made.
//
// No node serves below kFeatureFloor (LevelGate). Features up to it are named here only where
// `meta` must apply an old log entry as it was applied then.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstdint>

namespace quorate::cluster {

// The value is the level that brings it.
enum class Feature : uint32_t {
    RenameNode = 5,
    Connectors = 7,
    Zones = 10,
    LayoutBounds = 16,  // a joining node takes the record of one that has left
    Fleets = 16,        // batches of users and of ACL lists, over 10,000 users
    Pipelines = 16,     // large records of connectors
    RepairGrants = 17,  // and a replaced node that returns takes its place back
    StagedChanges = 17,
    Tenants = 17,
    WaitingMessages = 17,  // records of declared queues
    CrossTenantTrue = 18,  // in stored ACL lists, where 0.6.0 takes it for a tenant's name
    KeptMessages = 18,     // ShardRules::KeptMessages, and the defaults of queues that go with it
    ClosedRights = 18,     // tombstones, the mark of a tenant, and grants that shards check
    Revisions = 18,        // of definitions, with the command ChangeDefinitions
    JoinedPages = 18,      // one Replay has the retained messages of several shards
    PartRates = 18,        // a part's answer says how many messages it has taken lately
    UsageChanges = 18,     // nodes ask each other only for the changes of the tenants' usage
};

inline constexpr uint32_t kFirstFeatureLevel = 1;
// The level of the previous release. No node serves below it.
inline constexpr uint32_t kFeatureFloor = 17;
inline constexpr uint32_t kFeatureLevel = 18;  // of this build

[[nodiscard]] constexpr bool allows(uint32_t level, Feature feature) {
    return level >= static_cast<uint32_t>(feature);
}

}  // namespace quorate::cluster
