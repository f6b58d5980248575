// Holds back what gRPC writes on the acceptor's side of a link, until flush().
//
// gRPC 1.51 answers every message with a WINDOW_UPDATE of a few bytes, although the window is
// megabytes wide. Each of them would be a packet and would wake the dialer's link thread. With
// TCP_CORK they wait in the kernel, for 200 ms at most.
//
// Thread: the link thread. Owner: an IncomingStream. Errors: none; without a socket it does
// nothing.
#pragma once

namespace quorate::link {

class CorkedSocket {
  public:
    // Takes ownership of the descriptor. A negative one means that there is no socket.
    explicit CorkedSocket(int socket);
    ~CorkedSocket();
    CorkedSocket(const CorkedSocket&) = delete;
    CorkedSocket& operator=(const CorkedSocket&) = delete;

    void flush() const;

  private:
    const int socket_;
};

}  // namespace quorate::link
