// The QUIC connections of one listener on one loop: by ID, by deadline, and those that have
// something to do in this turn. A turn costs nothing for the others.
//
// Thread: as UdpHost. Owner: the server.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "broker/config/config.h"
#include "broker/edge/quic/ngtcp2_adapter.h"
#include "broker/net/output_buffer.h"

namespace quorate::broker::quic {

class Connection;

class ConnectionSet {
    using ByDeadline = std::multimap<Time, std::unique_ptr<Connection>>;

  public:
    // What the set keeps in each connection.
    struct Membership {
        ByDeadline::iterator position{};
        bool ready = false;
        bool touched = false;
    };

    // What the connections share.
    struct Shared {
        UdpHost& host;
        QuicConfig config;
        ListenerSecrets secrets;
        ChunkPool chunks{1U << 20U};
        PacketBuffer packet{};
        std::vector<std::byte> input{};  // of the datagram at hand
        std::size_t handshakes = 0;
        std::size_t closed = 0;  // connections that only repeat their CONNECTION_CLOSE
    };

    ConnectionSet(UdpHost& host, const QuicConfig& config, const ListenerSecrets& secrets);
    ~ConnectionSet();
    ConnectionSet(const ConnectionSet&) = delete;
    ConnectionSet& operator=(const ConnectionSet&) = delete;

    [[nodiscard]] Shared& shared() { return shared_; }

    // It is destroyed by the flush() that finds it finished.
    Connection& add(std::unique_ptr<Connection> connection);
    [[nodiscard]] Connection* find(const ConnectionId& id) const;
    void add_id(const ConnectionId& id, Connection& connection) { by_id_.emplace(id, &connection); }
    void remove_id(const ConnectionId& id) { by_id_.erase(id); }

    // Has Connection::work() called, in this turn or the next.
    void make_ready(Connection& connection);
    // Has Connection::flush() called, and its deadline read again.
    void touch(Connection& connection);

    // As in UdpHandler.
    void work();
    [[nodiscard]] std::optional<Time> flush();
    void close_all();

  private:
    void set_deadline(Connection& connection, Time deadline);

    Shared shared_;
    std::unordered_map<ConnectionId, Connection*, ConnectionIdHash> by_id_;
    ByDeadline by_deadline_;  // all of them; last, since they use the above when destroyed
    std::vector<Connection*> ready_;
    std::vector<Connection*> working_;
    std::vector<Connection*> touched_;
};

}  // namespace quorate::broker::quic
