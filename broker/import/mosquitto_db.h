// Reads mosquitto's persistence file, formats 5 (mosquitto 1.6) and 6 (mosquitto 2).
//
//     magic (15 bytes) | unused u32 | format u32 | record...
//     record: [type u32][size u32][fixed fields][strings][MQTT 5 properties]
//
// Numbers are big-endian, except message IDs and times, which are in the writer's byte order. There
// is no checksum and no end marker, so the reader checks every length, value and reference.
//
// Pure. Thread: any. Errors: Corrupt, with offset and cause. Memory: at most 150 bytes a record.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "proto/base/result.h"
#include "proto/mqtt/types.h"

namespace quorate::broker {

struct MosquittoMessage {
    uint64_t id = 0;
    uint64_t offset = 0;     // of its record
    int64_t expires_at = 0;  // Unix time; 0: never
    std::string_view topic;
    std::string_view payload;
    std::string_view properties;  // well-formed, without their length
    std::string_view client_id;   // of its publisher
    std::string_view user;
    uint16_t port = 0;  // of the publisher's listener; 0: unknown
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool retain = false;
    bool referenced = false;  // by a session or a retained topic
};

// A message in a session, in either direction.
struct MosquittoEntry {
    uint32_t message = 0;  // index into MosquittoDb::messages
    uint32_t subscription_id = 0;
    uint16_t packet_id = 0;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool retain = false;
    bool sent = false;  // the client may have received it
    bool pubrec_known = false;
};

struct MosquittoSubscription {
    std::string_view filter;
    uint32_t id = 0;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool no_local = false;
    bool retain_as_published = false;
    mqtt::RetainHandling retain_handling = mqtt::RetainHandling::Send;
};

struct MosquittoSession {
    std::string_view client_id;
    std::string_view user;       // empty: anonymous, or format 5
    bool user_doubtful = false;  // the name may be that of an earlier record
    uint16_t port = 0;           // of its listener; 0: unknown
    uint32_t expiry_interval = 0;
    int64_t expires_at = 0;  // Unix time; 0: never, or the client was connected
    std::vector<MosquittoSubscription> subscriptions;
    std::vector<MosquittoEntry> outgoing;  // in order
    std::vector<MosquittoEntry> incoming;  // QoS 2 before PUBREL; not yet published

    // The local end of one of mosquitto's bridges, by its default name.
    [[nodiscard]] bool bridge() const { return client_id.starts_with("local."); }
};

struct MosquittoDb {
    uint32_t format = 0;
    bool saved_at_shutdown = false;
    std::vector<MosquittoMessage> messages;  // by ID
    std::vector<uint32_t> retained;          // indexes into `messages`; topics differ
    std::vector<MosquittoSession> sessions;
};

// Views point into `bytes`.
[[nodiscard]] Result<MosquittoDb> read_mosquitto_db(std::string_view bytes);

}  // namespace quorate::broker
