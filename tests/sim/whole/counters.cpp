#include "tests/sim/whole/counters.h"

#include <array>
#include <cstddef>

namespace quorate::sim::whole {
namespace {

// In the order of Count.
constexpr std::array<std::string_view, kCounts> kNames = {
    "connects",
    "sessions resumed",
    "subscriptions made",
    "subscriptions ended",
    "publishes of QoS 0",
    "publishes of QoS 1",
    "publishes of QoS 2",
    "publishes acknowledged",
    "publishes refused",
    "messages delivered",
    "messages redelivered",
    "PUBREL resumed",
    "messages to sessions in memory",
    "messages by wildcard filters",
    "messages published at another node",
    "retained messages read",
    "wills delivered",
    "wills cancelled by a new connection",
    "DISCONNECT answered by the end of the connection",
    "connections taken over by another of the same client",
    "publishes on a connection that had let go",
    "publishes refused by a node that reached no other",
    "sessions that came back before their expiry, and messages that had expired",
    "starts of a node that is only a learner of meta",
    "messages by a shared subscription",
    "messages that went on to another member",
    "takeovers with messages in flight",
    "packet identifiers in flight across their wrap and a fail-over",
    "will delays across a fail-over",
    "wildcard routes changed while a running node had lost its lease",
    "retained scans overtaken by a live message",
    "denied: live messages",
    "denied: messages of a shared group",
    "denied: queued messages",
    "denied: retained messages",
    "denied: publishes",
    "denied: wills",
    "subscribers evicted",
    "queues trimmed by a budget",
    "links begun",
    "links broken",
    "items refused by a full link",
    "batches lost on a link",
    "writes lost in a crash",
    "crashes",
    "pauses",
    "owner paused between lease check and send",
    "partitions",
    "incarnations ended while their process ran",
    "fenced nodes that rejoined in their process",
    "nodes joined",
    "nodes drained",
    "nodes decommissioned",
    "nodes replaced",
    "copies removed",
    "shards transferred under QoS 0",
    "connects of MQTT 3.1",
    "sessions resumed by MQTT 3",
    "publishes of MQTT 3 acknowledged",
    "messages to durable sessions of MQTT 3",
    "messages to clean sessions of MQTT 3",
    "DISCONNECT of MQTT 3 answered by the end of the connection",
    "large messages delivered",
    "large parcels sent in fragments",
    "large Raft appends",
    "large parcels skipped for lack of memory",
    "grace periods",
    "copies found asleep",
};

}  // namespace

std::string_view to_string(Count count) {
    return kNames[static_cast<std::size_t>(count)];
}

}  // namespace quorate::sim::whole
