#include "broker/net/connection_set.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "broker/net/stages/transport_stack.h"

namespace quorate::broker {

namespace {

constexpr std::chrono::nanoseconds kCheckInterval = std::chrono::seconds(1);
// Answers to answers (on_writable that writes) are followed so often in one flush; then others get
// their turn.
constexpr int kFlushRounds = 4;
// Gathered input is read in a few microseconds a turn, and within so many turns.
constexpr std::size_t kSliceMin = 4;
constexpr std::size_t kSlicesMax = 64;
// Of shared output in one flush: some milliseconds, which every other client of the loop waits.
constexpr std::size_t kLineBytes = std::size_t{2} << 20U;
// So many connections may have the kernel's full send buffer, which is 4 MiB by default.
constexpr std::size_t kFewWriters = 16;
// More divide this among them. The kernel holds up to two slices of each.
constexpr std::size_t kWriteSlicesBytes = std::size_t{48} << 20U;
constexpr std::size_t kWriteSliceMin = std::size_t{16} << 10U;

}  // namespace

ConnectionSet::ConnectionSet(EventLoop& loop)
    : loop_(loop),
      pool_(loop.options().chunk_pool_bytes_max),
      wire_(loop.options().read_buffer_bytes),
      plain_(loop.options().read_buffer_bytes) {
    ASSERT(plain_.size() >= TransportStack::kReadBytesMin, "read_buffer_bytes is too small");
}

// Says nothing to the handlers: they may be gone. EventLoop::run() has ended all connections.
ConnectionSet::~ConnectionSet() = default;

Connection& ConnectionSet::add(Connection::Origin origin, ConnectionHandler& handler) {
    connections_.push_back(std::make_unique<Connection>(*this, std::move(origin), handler));
    Connection& connection = *connections_.back();
    connection.set_index_ = static_cast<uint32_t>(connections_.size() - 1);
    if (connection.transport_ && connection.transport_->in_tls_handshake()) {
        connection.handshaking_ = true;
        connection.phase_started_ = loop_.now();
        open_handshakes_ += 1;
    }
    connection.update_watch();
    handler.on_open(connection);
    if (!connection.poll_.valid()) connection.end(EndCause::PeerReset);
    return connection;
}

bool ConnectionSet::flush() {
    std::size_t served = 0;
    for (int round = 0; round < kFlushRounds; ++round) {
        if (dirty_.empty() && line_.empty()) return true;
        flushing_.swap(dirty_);
        for (Connection* connection : flushing_) {
            connection->dirty_ = false;
            // Input that had to wait is presented after the hooks have ended the turn. What it
            // leads to would otherwise not leave the loop before the next tick.
            if (connection->present_again_) loop_.mail();
            connection->flush();
            if (connection->tells_end()) tell_end(*connection);
        }
        flushing_.clear();
        if (!line_.empty() && served < kLineBytes) served += serve_line(kLineBytes - served);
    }
    return dirty_.empty() && line_.empty();
}

void ConnectionSet::join_line(Connection& connection) {
    if (connection.in_line_) return;
    connection.in_line_ = true;
    line_.push_back(&connection);
}

std::size_t ConnectionSet::serve_line(std::size_t budget) {
    const std::size_t limit = slice();
    std::size_t sent = 0;
    while (!line_.empty() && sent < budget) {
        Connection& connection = *line_.front();
        line_.pop_front();
        connection.in_line_ = false;
        sent += connection.take_turn(limit);
    }
    return sent;
}

std::size_t ConnectionSet::slice() const {
    const std::size_t writers =
        std::min(connections_.size(), flushing_.size() + line_.size() + watched_.size());
    if (writers <= kFewWriters) return SIZE_MAX;
    return std::max(kWriteSliceMin, std::bit_floor(kWriteSlicesBytes / writers));
}

bool ConnectionSet::flush_borrowed() {
    flushing_.swap(dirty_);
    for (Connection* connection : flushing_) {
        connection->dirty_ = false;
        connection->flush_borrowed();
    }
    flushing_.clear();
    return dirty_.empty();
}

void ConnectionSet::tell_end(Connection& connection) {
    // What the handler does to it in its last call must not put it on the list.
    bool listed = connection.dirty_;
    connection.dirty_ = true;
    if (ConnectionHandler* handler = std::exchange(connection.handler_, nullptr)) {
        handler->on_closed(connection, connection.cause_);
    }
    // Not before: what was not consumed may hold a DISCONNECT. It may linger on without.
    connection.input_.clear();
    connection.dirty_ = listed;
    if (connection.state_ == Connection::State::Closed) remove(connection);
}

void ConnectionSet::start_turn() {
    handshake_steps_left_ = loop_.options().handshakes_per_turn;
}

bool ConnectionSet::take_handshake_step() {
    if (handshake_steps_left_ == 0) return false;
    handshake_steps_left_ -= 1;
    return true;
}

void ConnectionSet::end_handshake(Connection& connection) {
    if (!connection.handshaking_) return;
    connection.handshaking_ = false;
    open_handshakes_ -= 1;
}

void ConnectionSet::tick(std::chrono::nanoseconds now) {
    if (due_ == 0) {
        due_ = gathering_.size();
        slice_ = std::max(kSliceMin, due_ / kSlicesMax + 1);
    }
    if (now - last_check_ < kCheckInterval) return;
    last_check_ = now;
    // Backwards: check_deadlines() may take its connection off the list, and handlers may add some.
    for (std::size_t i = watched_.size(); i-- > 0;) {
        if (i < watched_.size()) watched_[i]->check_deadlines(now);
    }
}

bool ConnectionSet::read_due() {
    if (due_ == 0) return false;
    // Backwards: what leaves the list is replaced by the last one, which has been read.
    for (std::size_t read = 0; read < slice_ && due_ > 0; ++read) {
        due_ = std::min(due_, gathering_.size());
        if (due_ > 0) gathering_[--due_]->read_gathered();
    }
    return true;
}

void ConnectionSet::stop() {
    while (!connections_.empty()) {
        Connection& connection = *connections_.back();
        connection.stop();
        tell_end(connection);
    }
}

std::size_t ConnectionSet::waiting_output() const {
    std::size_t bytes = 0;
    for (const Connection* connection : watched_)
        bytes += connection->pending_output() - connection->shared_output();  // see PayloadPool
    return bytes;
}

void ConnectionSet::watch(Connection& connection) {
    if (connection.watched_) return;
    connection.watched_ = true;
    connection.watch_index_ = static_cast<uint32_t>(watched_.size());
    watched_.push_back(&connection);
}

void ConnectionSet::unwatch(Connection& connection) {
    if (!connection.watched_) return;
    connection.watched_ = false;
    Connection* last = watched_.back();
    watched_[connection.watch_index_] = last;
    last->watch_index_ = connection.watch_index_;
    watched_.pop_back();
}

void ConnectionSet::start_gathering(Connection& connection) {
    connection.gathers_ = true;
    connection.gather_index_ = static_cast<uint32_t>(gathering_.size());
    gathering_.push_back(&connection);
}

void ConnectionSet::end_gathering(Connection& connection) {
    if (!connection.gathers_) return;
    connection.gathers_ = false;
    Connection* last = gathering_.back();
    gathering_[connection.gather_index_] = last;
    last->gather_index_ = connection.gather_index_;
    gathering_.pop_back();
}

void ConnectionSet::remove(Connection& connection) {
    unwatch(connection);
    end_gathering(connection);
    end_handshake(connection);
    if (connection.in_line_) std::erase(line_, &connection);
    // It is there when it ended while it was flushed, and then it is the last one.
    if (connection.dirty_ && dirty_.back() == &connection) {
        dirty_.pop_back();
    } else if (connection.dirty_) {
        std::erase(dirty_, &connection);
    }
    uint32_t index = connection.set_index_;
    connections_.back()->set_index_ = index;
    std::swap(connections_[index], connections_.back());
    connections_.pop_back();
}

}  // namespace quorate::broker
