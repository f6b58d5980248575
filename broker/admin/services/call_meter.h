// Counts and times the admin calls.
//
// Thread: any. Owner: the node; it outlives the server. Errors: none.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace grpc {
class ServerBuilder;
namespace experimental {
class ServerInterceptorFactoryInterface;
}
}  // namespace grpc

namespace quorate {
class MetricsShard;
}

namespace quorate::broker {

struct AdminMethod;

class CallMeter {
  public:
    // Nobody else writes to `metrics`. Null: calls are not timed.
    explicit CallMeter(MetricsShard* metrics = nullptr) : metrics_(metrics) {}

    [[nodiscard]] std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>
    interceptors();
    // Its part of /metrics.
    [[nodiscard]] std::string page() const;

  private:
    class Call;
    class Factory;

    mutable std::mutex mutex_;  // guards the rest
    MetricsShard* const metrics_;
    std::map<const AdminMethod*, std::array<uint64_t, 4>> counts_;  // by outcome
};

}  // namespace quorate::broker
