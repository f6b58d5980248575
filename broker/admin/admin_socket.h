// The admin socket that needs no file, and so no directory that is writable and has a short path.
//
// Its name is in the abstract namespace, which has no permissions, so it hands gRPC only the
// connections that is_own_unix_peer() accepts.
//
// Thread: its owner's, and one of its own that accepts. Owner: the AdminServer; stopped before the
// server is shut down. Errors: listen() answers false.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <thread>

#include "proto/base/unique_fd.h"

namespace grpc {
class ServerBuilder;
namespace experimental {
class ExternalConnectionAcceptor;
}
}  // namespace grpc

namespace quorate::broker {

class AdminSocket {
  public:
    AdminSocket();
    ~AdminSocket();
    AdminSocket(const AdminSocket&) = delete;
    AdminSocket& operator=(const AdminSocket&) = delete;

    // `node` and `port` go into its name: see AdminSocketName.
    [[nodiscard]] bool listen(const std::string& node, uint16_t port, grpc::ServerBuilder& builder);
    // Requires: it listens, and the builder's server runs.
    void start();
    // Accepts no more; its connections stay. Later calls do nothing.
    void stop();

  private:
    void run() noexcept;

    UniqueFd socket_;
    std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
    std::thread thread_;
};

}  // namespace quorate::broker
