// Knows the method of each admin call that is under way, and counts and times the calls.
//
// Thread: any. Owner: the node; it outlives the server. Errors: none.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>

namespace grpc {
class ServerBuilder;
class ServerContextBase;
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

    void watch(grpc::ServerBuilder& builder);
    // A method without a row needs the role admin.
    [[nodiscard]] const AdminMethod& method_of(const grpc::ServerContextBase& call) const;
    // Its part of /metrics.
    [[nodiscard]] std::string page() const;

  private:
    class Call;
    class Factory;

    mutable std::mutex mutex_;  // guards the rest
    MetricsShard* const metrics_;
    std::map<const grpc::ServerContextBase*, const AdminMethod*> under_way_;
    std::map<const AdminMethod*, std::array<uint64_t, 4>> counts_;  // by outcome
};

}  // namespace quorate::broker
