// Builds the events of a shard's clients: gives them their time and `sequence`, and encodes their
// messages. Every byte of those messages is part of the stored format.
//
//   attached ──connected()──► announced ──online()──► announced and listed
//      └─────────────────────────┴──────────────────────────┴──► detached
//
// A connection stays in the first state while events are off or too many are pending. Once it is
// announced, it always gets its `disconnected` event. ShardState decides when to make an event, and
// puts the message into its outbox.
//
// Pure. Thread: the shard's worker. Owner: ShardState. Errors: read() fails its reader on malformed
// bytes. Spec: G12, R-14.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cluster/sessions/client_facts.h"
#include "cluster/sessions/session.h"
#include "cluster/shard/actions.h"
#include "proto/base/bytes.h"

namespace quorate::cluster {

struct EventMessage {
    std::string topic;
    std::string payload;
    uint64_t wall_ms = 0;
    bool online = false;  // An `online` message is retained; an empty payload deletes it.
};

// Describes how a connection began. This is no longer known when an event is made late.
struct ConnectionStart {
    std::optional<ClientFacts> facts;
    bool mqtt_sn = false;
};

class ClientEvents {
  public:
    // Connectors have no events. Neither has the wake-up of a sleeping MQTT-SN client.
    [[nodiscard]] static bool has_events(const Session& session);
    // Returns whether the end of the session causes an event.
    [[nodiscard]] static bool has_session_events(const Session& session);

    // Sets the wall time of the Raft entry being applied; nullopt if it has none or has ended.
    void set_wall_time(std::optional<uint64_t> wall_ms) { entry_wall_ms_ = wall_ms; }

    // Call these for every attach and detach. Call attached() also for each loaded attachment.
    void attached(const Session& session) { count(session, 1); }
    void detaching(const Session& session) { count(session, -1); }
    // Returns whether some connection lacks its `connected` event or, if `online` is set, its
    // retained `online` message.
    [[nodiscard]] bool any_unannounced(bool online) const {
        return (online ? listed_ : announced_) < attached_;
    }

    // These three require an attached session that has events, and change its attachment.
    // `start` is null if the event is late.
    [[nodiscard]] EventMessage connected(Session& session, const ConnectionStart* start);
    // Turns the event that connected() has just returned into the retained `online` message.
    [[nodiscard]] EventMessage online(Session& session, EventMessage connected);
    // Makes the `online` message of a connection that an earlier command has announced.
    [[nodiscard]] EventMessage late_online(Session& session);
    // Requires: connected() has been called for the attachment.
    [[nodiscard]] EventMessage disconnected(const Session& session, DisconnectCause cause);
    [[nodiscard]] EventMessage offline(const Session& session);
    [[nodiscard]] EventMessage session_ended(const Session& session, SessionEndCause cause);

    // Appends to the shard's record. Writes nothing before the first event, as old entries did.
    void write(RecordWriter& out) const;
    void read(RecordReader& in);

  private:
    friend class ShardInvariants;
    void count(const Session& session, int64_t difference);
    [[nodiscard]] uint64_t take_time();
    [[nodiscard]] uint64_t take_sequence();

    std::optional<uint64_t> entry_wall_ms_;
    uint64_t last_sequence_ = 0;
    uint64_t last_wall_ms_ = 0;
    // These count the attachments that have events, in all and in the later states. None is stored.
    int64_t attached_ = 0;
    int64_t announced_ = 0;
    int64_t listed_ = 0;
};

}  // namespace quorate::cluster
