// The feature gate: what a cluster may write and send, so that a version runs beside the next one.
//
// Each start of a node tells `meta` the highest level it understands. The cluster's level is that
// of its oldest member, running or not, and never falls: what was written under it stays in logs
// and state, so a node below it is not started. Whatever an older build could not read (a command,
// a record, an item on a link) gets the next level here, and is not used before the cluster has it.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstdint>

namespace quorate::cluster {

// The value is the level that brings it.
enum class Feature : uint32_t {
    PurgeQueue = 2,         // a command of shards
    ReplaceUser = 2,        // a command of `meta`
    Series = 3,             // in runs of QoS 0, on links
    LastingRefusal = 3,     // of a retained write, in the state of shards
    FlowControl = 4,        // pacing, eviction, limits per session, a window that counts messages
    PublishOrder = 4,       // receipts for QoS 0, and wills that a new connection waits for
    RenameNode = 5,         // a command of `meta`
    LargeMessages = 6,      // items and Raft entries above 4 MiB cross links in fragments
    TermWitness = 6,        // a sender's Raft term confirms the owner's leadership, on links
    FewerCommands = 6,      // shared groups and QoS 2 need fewer commands of shards
    UnstoredSysTopics = 6,  // every node serves `$SYS/brokers/` from metrics, so none stores it
    Connectors = 7,         // their records, origins of messages, partitions and QoS 0 in queues
    SleepingClients = 8,    // MQTT-SN: topic IDs, sleep and will updates of sessions
    BirthCertificates = 8,  // Sparkplug: retained messages that name their writer, and alias names
    TopicTree = 8,          // questions about levels of topics and their live values, on links
    StoredGroups = 9,       // every shared group can commit; members' windows; room for wills
    RetainedFirst = 9,      // durable sessions hold live messages behind retained ones
    MessageClock = 9,       // messages also expire while their shard is down
    AdaptiveWindow = 9,   // a connection tells its session's shard a window that changes, on links
    Zones = 10,           // a command of `meta`, a node's record, and placement by zone and load
    SharedPayloads = 10,  // a large payload crosses a link once for many sessions
    DeadLetters = 11,     // their commands and records in shards; the newer keys of connectors
    GatewayNotes = 11,    // MQTT-SN: what a client knows and ignores, and who keeps its association
    SpreadGroups = 12,    // parts of shared groups: their commands, records and routes
    RouteSelectors = 12,  // a route names the partitions that it leads to; 64 partitions
    RetainedSurvey = 12,  // one question to each node about retained matches, on links
    InspectRole = 13,     // in issued tokens, which an older node would not accept
    ClientEvents = 13,    // wall time in entries of shards; their facts, commands and records
    MessageOrigins = 13,  // every stored message says when it came and from whom
    Rules = 14,           // a command of shards; the kind `republish` and the key `sql`
    Histories = 14,       // their commands and records in shards, and their pages on links
    PlantProtocols = 15,  // the kinds `opcua` and `bacnet`, and the question that browses them
    LayoutBounds = 16,    // no fixed bound on repeat filters, retained bytes or past members
    DelayedHandover = 16,  // a command of shards
    HeldConnectors = 16,   // a connector's record makes it wait for the others of its file
    Timelines = 16,        // a command and records of shards; their lists in answers, on links
    GroupDenials = 16,     // a group's message names the members that may not read it
    OrderedGroups = 16,    // barriers on links, and picks that name their predecessor
    PromptRemoval = 16,    // the entries of a queue go as soon as all are acknowledged
    Isolation = 16,        // totals and members' terms in shards, held rules, crashes of connectors
    SelfRepair = 16,       // disk reports on links; timelines of shards that were down
    Fleets = 16,           // batches of users and of ACL lists, over 10,000 users, bans of users
    Pipelines = 16,     // subscriptions with a copy of their own, and large records of connectors
    RepairGrants = 17,  // commands and a record of `meta`; a replica without a state keeps its ID
    HeldWills = 17,     // the delay in a Detached, and the flag in the record of a session
    CommitLinger = 17,  // an item that says that a node has a fast client, on links
    ReplayAhead =
        17,  // pages of retained messages out of their order: a query, a command, a record
    SessionOwners = 17,  // a refused Attach names the offline session, on links; deletion by owner
    StagedChanges = 17,  // commands and records of `meta`: stages, and who applied a record
    Identities = 17,     // users without a password, and the login methods that a user names
    Tenants = 17,        // their records in `meta`; a flag of an Attach, a session and a will
    WaitingMessages = 17,  // declared queues, commands to devices and delayed messages, in shards
};

inline constexpr uint32_t kFirstFeatureLevel = 1;
// The level of the previous release. No node serves below it.
inline constexpr uint32_t kFeatureFloor = 17;
inline constexpr uint32_t kFeatureLevel = 18;  // of this build

[[nodiscard]] constexpr bool allows(uint32_t level, Feature feature) {
    return level >= static_cast<uint32_t>(feature);
}

}  // namespace quorate::cluster
