#include "broker/admin/services/health_service.h"

#include <chrono>
#include <utility>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/health.grpc.pb.h>

namespace quorate::broker {
namespace {

namespace health = grpc::health::v1;

constexpr int kRequestBytesMax = 1024;
constexpr int kSilence_ms = 5000;
constexpr std::size_t kConnectionsMax = 16;

class HealthService final : public health::Health::Service {
  public:
    explicit HealthService(HealthProbes probes) : probes_(std::move(probes)) {}

    grpc::Status Check(grpc::ServerContext*, const health::HealthCheckRequest* request,
                       health::HealthCheckResponse* reply) override {
        const std::string& name = request->service();
        const auto answer = [reply](bool well) {
            reply->set_status(well ? health::HealthCheckResponse::SERVING
                                   : health::HealthCheckResponse::NOT_SERVING);
            return grpc::Status::OK;
        };
        if (name == "startup") return answer(probes_.started());
        if (name == "liveness") return answer(probes_.alive());
        if (name == "readiness" || name.empty()) return answer(probes_.ready());
        return {grpc::StatusCode::NOT_FOUND, "unknown service; use startup, liveness or readiness"};
    }

  private:
    const HealthProbes probes_;
};

}  // namespace

std::unique_ptr<grpc::Service> make_health_service(HealthProbes probes) {
    return std::make_unique<HealthService>(std::move(probes));
}

HealthServer::HealthServer(HealthProbes probes)
    : service_(make_health_service(std::move(probes))) {}

HealthServer::~HealthServer() {
    port_.reset();
    if (server_ != nullptr) server_->Shutdown(std::chrono::system_clock::now());
}

Status HealthServer::open(const std::string& listen) {
    grpc::ServerBuilder builder;
    port_ = std::make_unique<link::BoundedPort>(kConnectionsMax);
    builder.RegisterService(service_.get());
    builder.SetMaxReceiveMessageSize(kRequestBytesMax);
    builder.SetResourceQuota(
        grpc::ResourceQuota("health").SetMaxThreads(kThreads).Resize(kMemoryBytes));
    builder.AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, kThreads);
    builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, kSilence_ms);
    builder.AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, kSilence_ms);
    if (port_->listen(grpc::InsecureServerCredentials(), listen, builder))
        server_ = builder.BuildAndStart();
    if (server_ == nullptr)
        return Error{ErrorCode::Unavailable, "metrics.grpc_health: cannot listen on " + listen};
    port_->start();
    return {};
}

}  // namespace quorate::broker
