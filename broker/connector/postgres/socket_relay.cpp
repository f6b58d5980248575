#include "broker/connector/postgres/socket_relay.h"

#include <array>
#include <cerrno>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "broker/connector/api/dialer.h"

namespace quorate::broker::connector::postgres {
namespace {

constexpr std::size_t kPieceBytes = std::size_t{64} << 10U;

// Returns as recv() does.
ssize_t read_piece(const UniqueFd& from, std::string& piece) {
    std::array<char, kPieceBytes> bytes;  // NOLINT(*-member-init): recv() fills it
    const ssize_t size = ::recv(from.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (size > 0) piece.assign(bytes.data(), static_cast<std::size_t>(size));
    return size;
}

// Leaves in `piece` what the socket does not take now. After a failure, returns its errno and ends
// the stream: with a hole in it, the server could commit a batch without its rows.
int write_piece(const UniqueFd& to, std::string& piece) {
    if (piece.empty()) return 0;
    const ssize_t size = ::send(to.get(), piece.data(), piece.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (size < 0 && errno == EAGAIN) return 0;
    if (size >= 0) {
        piece.erase(0, static_cast<std::size_t>(size));
        return 0;
    }
    const int error = errno;
    ::shutdown(to.get(), SHUT_WR);
    piece.clear();
    return error;
}

ino_t inode_of(int fd) {
    struct stat status {};
    return ::fstat(fd, &status) == 0 ? status.st_ino : 0;
}

}  // namespace

Result<std::unique_ptr<SocketRelay>> SocketRelay::attach(int fd) {
    UniqueFd server(::fcntl(fd, F_DUPFD_CLOEXEC, 0));
    std::array<int, 2> ends{};
    if (!server ||
        ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0)
        return io_error(errno);
    UniqueFd ours(ends[0]);
    const UniqueFd theirs(ends[1]);
    if (::dup3(theirs.get(), fd, O_CLOEXEC) < 0) return io_error(errno);
    return std::make_unique<SocketRelay>(std::move(server), std::move(ours), inode_of(fd));
}

SocketRelay::SocketRelay(UniqueFd server, UniqueFd client, ino_t client_inode)
    : server_(std::move(server)), client_(std::move(client)), client_inode_(client_inode) {}

bool SocketRelay::serves(int fd) const {
    return inode_of(fd) == client_inode_;
}

void SocketRelay::send() {
    while (!outbound_.empty() || read_piece(client_, outbound_) > 0) {
        note_error(write_piece(server_, outbound_));
        if (!outbound_.empty()) return;
    }
}

std::size_t SocketRelay::receive() {
    std::size_t received = 0;
    if (inbound_.empty()) {
        const ssize_t size = read_piece(server_, inbound_);
        if (size < 0 && errno == EAGAIN) return 0;
        if (size < 0) note_error(errno);
        if (size <= 0) ::shutdown(client_.get(), SHUT_WR);
        received = inbound_.size();
    }
    note_error(write_piece(client_, inbound_));
    return received;
}

short SocketRelay::events() const {
    return static_cast<short>((inbound_.empty() ? POLLIN : 0) | (outbound_.empty() ? 0 : POLLOUT));
}

void SocketRelay::note_error(int number) {
    // A server that closes may have said why, and that is still to be read.
    if (error_ == 0 && number != EPIPE && number != ECONNRESET) error_ = number;
}

}  // namespace quorate::broker::connector::postgres
