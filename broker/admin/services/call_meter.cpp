#include "broker/admin/services/call_meter.h"

#include <algorithm>
#include <string>

#include <grpcpp/server_builder.h>
#include <grpcpp/support/server_interceptor.h>

namespace quorate::broker {
namespace {

namespace hooks = grpc::experimental;
using Clock = std::chrono::steady_clock;

const char* code_of(const grpc::Status& status) {
    switch (status.error_code()) {
        case grpc::StatusCode::OK:
        case grpc::StatusCode::CANCELLED:  // the caller has had enough
            return "ok";
        case grpc::StatusCode::INVALID_ARGUMENT:
        case grpc::StatusCode::NOT_FOUND:
        case grpc::StatusCode::ALREADY_EXISTS:
        case grpc::StatusCode::FAILED_PRECONDITION:
            return "refused";
        case grpc::StatusCode::UNAUTHENTICATED:
        case grpc::StatusCode::PERMISSION_DENIED:
            return "denied";
        default:
            return "failed";
    }
}

class Meter final : public hooks::ServerInterceptorFactoryInterface {
  public:
    explicit Meter(MetricsShard& metrics) : metrics_(metrics) {}

    // gRPC owns it.
    hooks::Interceptor* CreateServerInterceptor(hooks::ServerRpcInfo* info) override {
        const std::string_view path = info->method() != nullptr ? info->method() : "";
        return std::make_unique<Call>(*this, path.substr(path.rfind('/') + 1)).release();
    }

  private:
    class Call final : public hooks::Interceptor {
      public:
        Call(Meter& meter, std::string_view method) : meter_(meter), method_(method) {}

        void Intercept(hooks::InterceptorBatchMethods* batch) override {
            if (batch->QueryInterceptionHookPoint(hooks::InterceptionHookPoints::PRE_SEND_STATUS)) {
                meter_.count(method_, batch->GetSendStatus(), Clock::now() - began_);
            }
            batch->Proceed();
        }

      private:
        Meter& meter_;
        const std::string method_;
        const Clock::time_point began_ = Clock::now();
    };

    void count(const std::string& method, const grpc::Status& status,
               std::chrono::nanoseconds took) {
        const auto& labels = LabelInfo<AdminCall>::values;
        const auto* const found =
            std::find(labels.begin(), labels.end(), method + "," + code_of(status));
        if (found == labels.end()) return;
        const std::lock_guard lock(mutex_);
        metrics_.add<Metric::AdminRequests>(static_cast<AdminCall>(found - labels.begin()));
        if (method != "TraceTail" && method != "BackupCreate")
            metrics_.observe<Metric::AdminRequest>(took);
    }

    std::mutex mutex_;
    MetricsShard& metrics_;  // guarded by mutex_
};

}  // namespace

void meter_calls(grpc::ServerBuilder& builder, MetricsShard& metrics) {
    std::vector<std::unique_ptr<hooks::ServerInterceptorFactoryInterface>> all;
    all.push_back(std::make_unique<Meter>(metrics));
    builder.experimental().SetInterceptorCreators(std::move(all));
}

}  // namespace quorate::broker
