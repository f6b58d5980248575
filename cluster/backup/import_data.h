// What another broker has stored, in terms that are independent of its format.
//
// Thread: any; plain values. Views point into the caller's buffers. Times are remaining seconds.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "cluster/shard/command.h"
#include "proto/mqtt/message.h"

namespace quorate::cluster {

// A message in a session's queue.
struct ImportedDelivery {
    uint32_t message = 0;  // index into ImportData::messages
    uint32_t subscription_id = 0;
    PacketId packet_id;                      // 0: it was never sent
    mqtt::QoS qos = mqtt::QoS::AtLeastOnce;  // 1 or 2
    bool retain = false;
    bool pubrec_known = false;
};

// A QoS 2 message from the client that waits for its PUBREL and has reached no subscriber yet.
struct ImportedReceipt {
    uint32_t message = 0;
    PacketId packet_id;
};

struct ImportedSession {
    std::string_view client_id;
    std::string_view identity;  // empty: the first client that resumes it becomes its owner
    mqtt::ProtocolVersion version = mqtt::ProtocolVersion::V5;
    uint32_t expiry_s = kNeverExpires;  // not 0
    std::optional<QueueLimits> queue_limits;
    std::vector<SubscriptionRequest> subscriptions;
    // Messages that were already sent come first. Their packet identifiers are distinct, and ascend
    // from the first one with at most one wrap.
    std::vector<ImportedDelivery> queue;
    std::vector<ImportedReceipt> received;
};

struct ImportData {
    ShardLimits limits;                       // wide enough for all imported sessions
    std::vector<mqtt::MessageView> messages;  // oldest first, so that queues can share bodies
    std::vector<uint32_t> retained;           // indexes into `messages`
    std::vector<ImportedSession> sessions;
};

// Counts retained messages, sessions and queue entries.
using ImportProgress = std::function<void(uint64_t done, uint64_t total)>;

}  // namespace quorate::cluster
