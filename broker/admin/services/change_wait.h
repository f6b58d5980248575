// Paces the polls of a call that waits for a change to take effect.
//
// Thread: the call's. Bounded: by the call's deadline, and a minute.
#pragma once

#include <chrono>

namespace grpc {
class ServerContext;
}

namespace quorate::broker {

class ChangeWait {
  public:
    explicit ChangeWait(const grpc::ServerContext& context) : context_(context) {}

    // The caller has gone, or there is just enough time left to answer.
    [[nodiscard]] bool over() const;
    // False: it is over.
    [[nodiscard]] bool pause();

  private:
    const grpc::ServerContext& context_;
    const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
    std::chrono::milliseconds pause_{5};
};

}  // namespace quorate::broker
