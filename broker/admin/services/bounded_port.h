// The listening socket of a gRPC server, with a bound on its connections.
//
// gRPC accepts without limit, so strangers could take the descriptors that the stores need, which
// ends the node. Beyond the bound the oldest connection is closed: silent ones lock nobody out.
//
// Thread: its owner's, and one of its own that accepts. Owner: whoever has the server; destroyed
// before that is shut down. Errors: listen() answers false.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>

namespace grpc {
class ServerBuilder;
class ServerCredentials;
namespace experimental {
class ExternalConnectionAcceptor;
}
}  // namespace grpc

namespace quorate::broker {

class BoundedPort {
  public:
    // A connection takes two descriptors.
    explicit BoundedPort(std::size_t connections_max);
    ~BoundedPort();
    BoundedPort(const BoundedPort&) = delete;
    BoundedPort& operator=(const BoundedPort&) = delete;

    // `address`: host:port, numeric. False: it is in use, or none of this machine.
    // style-exempt(shared_ptr): what gRPC takes.
    [[nodiscard]] bool listen(const std::shared_ptr<grpc::ServerCredentials>& credentials,
                              const std::string& address, grpc::ServerBuilder& builder);
    // Requires: it listens, and the builder's server runs.
    void start();
    [[nodiscard]] uint16_t port() const;

  private:
    void run() noexcept;

    const std::size_t connections_max_;
    int socket_ = -1;
    std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
    std::thread thread_;
};

}  // namespace quorate::broker
