// The listening socket of a gRPC server, with a bound on its connections.
//
// gRPC accepts without limit, so strangers could take the descriptors that the stores need, which
// ends the node. Beyond the bound the oldest connection is closed: silent ones lock nobody out.
// Those that its owner has vouched for neither count nor are closed. gRPC frees an ended connection
// only when it next polls, so accepting pauses while it holds as many of those as the bound.
//
// Thread: its owner's, and one of its own that accepts. Owner: whoever has the server; stopped
// before that is shut down. Errors: listen() answers false.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace grpc {
class ServerBuilder;
class ServerCredentials;
namespace experimental {
class ExternalConnectionAcceptor;
}
}  // namespace grpc

namespace quorate::link {

class BoundedPort {
  public:
    // Connections that nobody vouched for.
    struct Ended {
        uint64_t pushed_out = 0;   // for want of room
        uint64_t unheard = 0;      // the others, unless they were heard
        std::string last_unheard;  // host:port
    };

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
    // `peer`: the far end of a connection, as gRPC names it. Thread: any.
    void vouch_for(std::string_view peer);
    // A new descriptor of that connection, for the caller to close; negative: none. Requires: it
    // was not vouched for yet. Thread: any.
    [[nodiscard]] int duplicate(std::string_view peer);
    // It speaks the protocol, whoever it is. As vouch_for() otherwise.
    void heard(std::string_view peer);
    // The numeric host of `peer`.
    [[nodiscard]] static std::string host_of(std::string_view peer);
    // Since the last call. Thread: any.
    [[nodiscard]] Ended take_ended();
    // Accepts no more; its connections stay. Later calls do nothing.
    void stop();
    // Stops, and ends its connections: a server does not shut down while a write waits for a peer
    // that does not read.
    void sever();

  private:
    struct Stranger {
        int socket = -1;
        int grpc_socket = -1;
        std::string peer;  // host:port
        bool heard = false;
    };
    // A stranger's connection that has ended, and that gRPC may still hold.
    struct Closing {
        int grpc_socket = -1;
        uint64_t inode = 0;  // tells it from a later use of the descriptor
        std::chrono::steady_clock::time_point deadline;
    };

    void run() noexcept;
    [[nodiscard]] bool make_room();
    void note_closing(const Stranger& stranger);
    [[nodiscard]] bool too_many_closing();
    // Its descriptor; negative: none.
    [[nodiscard]] int accept_one();

    const std::size_t connections_max_;
    int socket_ = -1;
    std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
    std::mutex mutex_;
    std::vector<Stranger> strangers_;  // the oldest first; guarded by mutex_
    Ended ended_;                      // guarded by mutex_
    std::vector<int> left_open_;       // by the thread when it ended
    std::vector<Closing> closing_;     // of the thread
    std::thread thread_;
};

}  // namespace quorate::link
