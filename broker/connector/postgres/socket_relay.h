// Stands between libpq and its socket, to count and limit what libpq reads. One call of libpq reads
// for as long as data arrives, into a buffer of the size that the server has announced.
//
// The descriptor of libpq becomes one end of a socket pair. TLS passes through unchanged.
//
// Thread: one. Nothing blocks.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include <sys/types.h>

#include "proto/base/result.h"
#include "proto/base/unique_fd.h"

namespace quorate::broker::connector::postgres {

class SocketRelay {
  public:
    // Takes over the connected socket `fd`, and puts an end of the pair in its place.
    [[nodiscard]] static Result<std::unique_ptr<SocketRelay>> attach(int fd);

    SocketRelay(UniqueFd server, UniqueFd client, ino_t client_inode);
    // Sends libpq's last words, if the socket takes them at once.
    ~SocketRelay() { send(); }
    SocketRelay(const SocketRelay&) = delete;
    SocketRelay& operator=(const SocketRelay&) = delete;

    // False when libpq has opened another socket, which may have the same number.
    [[nodiscard]] bool serves(int fd) const;
    // Passes on what libpq has written, as far as the socket takes it.
    void send();
    // Passes one piece of the server's data on to libpq, and returns the bytes that it has read.
    [[nodiscard]] std::size_t receive();

    // What to wait for before the next `send` and `receive`.
    [[nodiscard]] int socket() const { return server_.get(); }
    [[nodiscard]] short events() const;
    // The errno of a failure of the network. libpq itself reports a server that closes.
    [[nodiscard]] int error() const { return error_; }

  private:
    void note_error(int number);

    UniqueFd server_;
    UniqueFd client_;
    ino_t client_inode_;    // of libpq's end
    std::string outbound_;  // both hold one piece at most
    std::string inbound_;
    int error_ = 0;
};

}  // namespace quorate::broker::connector::postgres
