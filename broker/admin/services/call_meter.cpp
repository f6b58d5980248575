#include "broker/admin/services/call_meter.h"

#include <algorithm>
#include <string>

#include <grpcpp/support/server_interceptor.h>

#include "broker/admin/method_table.h"
#include "broker/admin_types/request_metric.h"
#include "broker/metrics/families.h"
#include "proto/base/metrics.h"

namespace quorate::broker {
namespace {

namespace hooks = grpc::experimental;
using Clock = std::chrono::steady_clock;

constexpr std::array<std::string_view, 4> kCallOutcomes{"ok", "refused", "denied", "failed"};

std::string_view code_of(const grpc::Status& status) {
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

}  // namespace

class CallMeter::Call final : public hooks::Interceptor {
  public:
    Call(CallMeter& meter, const AdminMethod& method) : meter_(meter), method_(method) {}

    void Intercept(hooks::InterceptorBatchMethods* batch) override {
        if (batch->QueryInterceptionHookPoint(hooks::InterceptionHookPoints::PRE_SEND_STATUS)) {
            const auto* const outcome =
                std::ranges::find(kCallOutcomes, code_of(batch->GetSendStatus()));
            const std::lock_guard lock(meter_.mutex_);
            ++meter_.counts_[&method_][static_cast<std::size_t>(outcome - kCallOutcomes.begin())];
            if (meter_.metrics_ != nullptr && method_.duration != AdminMethod::Duration::Live)
                meter_.metrics_->observe<Metric::AdminRequest>(Clock::now() - began_);
        }
        batch->Proceed();
    }

  private:
    CallMeter& meter_;
    const AdminMethod& method_;
    const Clock::time_point began_ = Clock::now();
};

class CallMeter::Factory final : public hooks::ServerInterceptorFactoryInterface {
  public:
    explicit Factory(CallMeter& meter) : meter_(meter) {}

    // gRPC owns it.
    hooks::Interceptor* CreateServerInterceptor(hooks::ServerRpcInfo* info) override {
        const std::string_view path = info->method() != nullptr ? info->method() : "";
        const AdminMethod* const method = find_admin_method(path.substr(path.rfind('.') + 1));
        if (method == nullptr) return nullptr;
        return std::make_unique<Call>(meter_, *method).release();
    }

  private:
    CallMeter& meter_;
};

std::unique_ptr<hooks::ServerInterceptorFactoryInterface> CallMeter::interceptors() {
    return std::make_unique<Factory>(*this);
}

std::string CallMeter::page() const {
    Families out;
    out.begin(kAdminRequestsMetric.name, kAdminRequestsMetric.help);
    const std::lock_guard lock(mutex_);
    for (const AdminMethod& method : admin_methods()) {
        const auto found = counts_.find(&method);
        for (std::size_t at = 0; at < kCallOutcomes.size(); ++at) {
            out.add({{"method", method.name.substr(method.name.find('/') + 1)},
                     {"code", kCallOutcomes[at]}},
                    found == counts_.end() ? 0 : static_cast<double>(found->second[at]));
        }
    }
    return out.take();
}

}  // namespace quorate::broker
