// Makes the events of a shard's clients: gives them their time and `sequence`, and writes their
// messages. Every byte of those is part of the stored format.
//
//   attached ──connected()──► announced ──online()──► announced and listed
//      └─────────────────────────┴──────────────────────────┴──► detached
//
// A connection stays in the first state while events are off or too many are pending. One that has
// left it always gets its end. The ShardState decides when, and puts the messages into its outbox.
//
// Pure. Thread: the shard's worker. Owner: ShardState. Errors: a reader fails on bad bytes.
// Spec: G12, R-14.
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
    bool online = false;  // retained; an empty payload deletes
};

// How a connection began. Nothing of it is known any more for a late event.
struct ConnectionStart {
    std::optional<ClientFacts> facts;
    bool mqtt_sn = false;
};

class ClientEvents {
  public:
    // Connectors have no events. Neither has the wake-up of a sleeping MQTT-SN client.
    [[nodiscard]] static bool has_events(const Session& session);
    // Whether the end of the session is an event.
    [[nodiscard]] static bool has_session_events(const Session& session);

    // None: the entry has no wall time, or has ended.
    void set_wall_time(std::optional<uint64_t> wall_ms) { entry_wall_ms_ = wall_ms; }

    // For every attachment, as it is at that moment; also for those that are loaded.
    void attached(const Session& session) { count(session, 1); }
    void detaching(const Session& session) { count(session, -1); }
    // Whether some connection has no `connected` event, or if `online`, no such message.
    [[nodiscard]] bool any_unannounced(bool online) const {
        return (online ? listed_ : announced_) < attached_;
    }

    // These three require an attached session that has events, and change its attachment.
    // `start`: null if the event is late.
    [[nodiscard]] EventMessage connected(Session& session, const ConnectionStart* start);
    // A copy of what connected() has just made.
    [[nodiscard]] EventMessage online(Session& session, EventMessage connected);
    // For a connection that was announced by an earlier command.
    [[nodiscard]] EventMessage late_online(Session& session);
    // Requires: connected() has been called for the attachment.
    [[nodiscard]] EventMessage disconnected(const Session& session, DisconnectCause cause);
    [[nodiscard]] EventMessage offline(const Session& session);
    [[nodiscard]] EventMessage session_ended(const Session& session, SessionEndCause cause);

    // The end of the shard's record: nothing before the first event, so older builds read it.
    void write(RecordWriter& out) const;
    void read(RecordReader& in);

  private:
    void count(const Session& session, int64_t difference);
    [[nodiscard]] uint64_t take_time();
    [[nodiscard]] uint64_t take_sequence();

    std::optional<uint64_t> entry_wall_ms_;
    uint64_t last_sequence_ = 0;
    uint64_t last_wall_ms_ = 0;
    // Derived: attachments that have events, and how many of them are in the later states.
    int64_t attached_ = 0;
    int64_t announced_ = 0;
    int64_t listed_ = 0;
};

}  // namespace quorate::cluster
