// The service grpc.health.v1.Health: startup, liveness and readiness, for whoever asks.
//
// It is served beside the administration services, and for probes on a port of its own: those speak
// no TLS, ask while the node still waits for others, and must not wait behind a backup.
//
// Thread: gRPC's; no answer waits for anything. Owner: the broker. Errors: of open(): Unavailable.
// Bounded: kThreads calls at a time, kMemoryBytes for all connections.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "cluster/link/system/bounded_port.h"
#include "proto/base/result.h"

namespace grpc {
class Server;
class Service;
}  // namespace grpc

namespace quorate::broker {

struct HealthProbes {
    std::function<bool()> started;  // it has recovered, found its cluster and opened its listeners
    std::function<bool()> alive;    // as /healthz
    std::function<bool()> ready;    // as /readyz
};

[[nodiscard]] std::unique_ptr<grpc::Service> make_health_service(HealthProbes probes);

// Serves from open() until it is destroyed.
class HealthServer {
  public:
    static constexpr int kThreads = 8;
    static constexpr std::size_t kMemoryBytes = 16U << 20;

    explicit HealthServer(HealthProbes probes);
    ~HealthServer();
    HealthServer(const HealthServer&) = delete;
    HealthServer& operator=(const HealthServer&) = delete;

    // Once, with a numeric address and a port.
    [[nodiscard]] Status open(const std::string& listen);

  private:
    std::unique_ptr<grpc::Service> service_;
    std::unique_ptr<grpc::Server> server_;
    std::unique_ptr<link::BoundedPort> port_;
};

}  // namespace quorate::broker
