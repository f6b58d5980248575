#include "cluster/link/system/corked_socket.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

namespace quorate::link {
namespace {

void set_tcp_option(int socket, int name, int value) {
    if (socket >= 0) (void)::setsockopt(socket, IPPROTO_TCP, name, &value, sizeof(value));
}

}  // namespace

CorkedSocket::CorkedSocket(int socket) : socket_(socket) {
    set_tcp_option(socket_, TCP_CORK, 1);
}

CorkedSocket::~CorkedSocket() {
    set_tcp_option(socket_, TCP_CORK, 0);
    if (socket_ >= 0) ::close(socket_);
}

// Setting TCP_NODELAY sends what is pending and leaves the cork in place; see tcp(7).
void CorkedSocket::flush() const {
    set_tcp_option(socket_, TCP_NODELAY, 1);
}

}  // namespace quorate::link
