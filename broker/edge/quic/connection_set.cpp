#include "broker/edge/quic/connection_set.h"

#include <utility>

#include "broker/edge/quic/connection.h"

namespace quorate::broker::quic {

ConnectionSet::ConnectionSet(UdpHost& host, const QuicConfig& config,
                             const ListenerSecrets& secrets)
    : shared_{host, config, secrets}, by_id_(0, ConnectionIdHash{secrets.table}) {}

ConnectionSet::~ConnectionSet() = default;

Connection& ConnectionSet::add(std::unique_ptr<Connection> connection) {
    Connection& added = *connection;
    added.membership().position = by_deadline_.emplace(kNever, std::move(connection));
    touch(added);
    return added;
}

Connection* ConnectionSet::find(const ConnectionId& id) const {
    const auto found = by_id_.find(id);
    return found != by_id_.end() ? found->second : nullptr;
}

void ConnectionSet::make_ready(Connection& connection) {
    if (!std::exchange(connection.membership().ready, true)) ready_.push_back(&connection);
}

void ConnectionSet::touch(Connection& connection) {
    if (!std::exchange(connection.membership().touched, true)) touched_.push_back(&connection);
}

// Moves the node, so that nothing is allocated.
void ConnectionSet::set_deadline(Connection& connection, Time deadline) {
    ByDeadline::iterator& position = connection.membership().position;
    if (position->first == deadline) return;
    auto node = by_deadline_.extract(position);
    node.key() = deadline;
    position = by_deadline_.insert(std::move(node));
}

void ConnectionSet::work() {
    if (by_deadline_.empty()) return;
    const Time now = shared_.host.now();
    for (auto due = by_deadline_.begin(); due != by_deadline_.end() && due->first <= now; ++due)
        make_ready(*due->second);
    working_.swap(ready_);
    for (Connection* connection : working_) {
        connection->membership().ready = false;
        connection->work();
        touch(*connection);
    }
    working_.clear();
}

std::optional<Time> ConnectionSet::flush() {
    for (Connection* connection : touched_) {
        connection->flush();
        Membership& membership = connection->membership();
        membership.touched = false;
        if (connection->finished() && !membership.ready) {
            by_deadline_.erase(membership.position);
        } else {
            set_deadline(*connection, connection->deadline());
        }
    }
    touched_.clear();
    if (!ready_.empty()) shared_.host.request_work();
    if (by_deadline_.empty() || by_deadline_.begin()->first == kNever) return std::nullopt;
    return by_deadline_.begin()->first;
}

void ConnectionSet::close_all() {
    for (const auto& [deadline, connection] : by_deadline_)
        connection->stop();
    ready_.clear();
    touched_.clear();
    by_deadline_.clear();
}

}  // namespace quorate::broker::quic
