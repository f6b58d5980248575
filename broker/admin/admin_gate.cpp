#include "broker/admin/admin_gate.h"

#include <deque>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/rpc_service_method.h>
#include <grpcpp/impl/service_type.h>
#include <grpcpp/support/server_interceptor.h>

#include "broker/admin/call_description.h"
#include "proto/base/assert.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kLoggedBytesMax = 512;

class GatedHandler final : public grpc::internal::MethodHandler {
  public:
    // `row` is null if the method has none.
    GatedHandler(const AdminGate& gate, const AdminMethod* row, MethodHandler& generated)
        : gate_(gate), row_(row), generated_(generated) {}

    void* Deserialize(grpc_call* call, grpc_byte_buffer* bytes, grpc::Status* status,
                      void** data) override {
        return generated_.Deserialize(call, bytes, status, data);
    }

    void RunHandler(const HandlerParameter& param) override {
        // With a status, the generated handler only sends that status.
        if (!param.status.ok()) return generated_.RunHandler(param);
        if (row_ == nullptr)
            return refuse(param,
                          {grpc::StatusCode::PERMISSION_DENIED, "no role may call this method"});
        AdminCall call(gate_, *static_cast<grpc::ServerContext*>(param.server_context), *row_);
        if (call.noted) describe_request(request_of(param), call);
        if (const grpc::Status refusal = call.admit(); !refusal.ok()) return refuse(param, refusal);
        generated_.RunHandler(param);
    }

  private:
    // Message is the only base of a generated message, so both have one address.
    static google::protobuf::Message& request_of(const HandlerParameter& param) {
        return *static_cast<google::protobuf::Message*>(param.request);
    }

    void refuse(const HandlerParameter& param, const grpc::Status& refusal) {
        // The call's arena has the memory, and the generated handler destroys only what it serves.
        std::destroy_at(&request_of(param));
        generated_.RunHandler(
            {param.call, param.server_context, nullptr, refusal, nullptr, nullptr});
    }

    const AdminGate& gate_;
    const AdminMethod* const row_;
    MethodHandler& generated_;
};

class GatedService final : public grpc::Service {
  public:
    GatedService(const AdminGate& gate, AdminService service)
        : methods_(std::move(service.methods)) {
        using Method = grpc::internal::RpcServiceMethod;
        const auto* const api =
            google::protobuf::DescriptorPool::generated_pool()->FindServiceByName(service.name);
        if (api == nullptr) QUORATE_FATAL("an admin service has no descriptor");
        // The generated service numbers its handlers as the descriptor does its methods.
        for (int at = 0; at < api->method_count(); ++at) {
            const google::protobuf::MethodDescriptor& method = *api->method(at);
            // Such a handler would run the method whatever the status.
            if (method.client_streaming()) QUORATE_FATAL("the gate cannot refuse a client stream");
            auto handler = std::make_unique<GatedHandler>(
                gate, find_admin_method(api->name() + "/" + method.name()),
                *std::invoke(&GatedService::GetHandler, *methods_, at));
            const std::string& path = paths_.emplace_back("/" + service.name + "/" + method.name());
            const auto type =
                method.server_streaming() ? Method::SERVER_STREAMING : Method::NORMAL_RPC;
            AddMethod(std::make_unique<Method>(path.c_str(), type, handler.release()).release());
        }
    }

  private:
    const std::unique_ptr<grpc::Service> methods_;
    std::deque<std::string> paths_;  // gRPC keeps pointers to them
};

// The generated handler sends the method's status itself, so only an interceptor sees it.
class AnswerNoter final : public grpc::experimental::Interceptor {
  public:
    class Factory final : public grpc::experimental::ServerInterceptorFactoryInterface {
        // gRPC owns it.
        Interceptor* CreateServerInterceptor(grpc::experimental::ServerRpcInfo* /*info*/) override {
            return std::make_unique<AnswerNoter>().release();
        }
    };

    void Intercept(grpc::experimental::InterceptorBatchMethods* batch) override {
        AdminCall* const call = AdminCall::current();
        if (call != nullptr && batch->QueryInterceptionHookPoint(
                                   grpc::experimental::InterceptionHookPoints::PRE_SEND_STATUS))
            call->note(batch->GetSendStatus());
        batch->Proceed();
    }
};

}  // namespace

AdminGate::AdminGate(const AdminAccess& access, std::function<void(const AdminAct&)> audit,
                     const Log& log)
    : access_(access), audit_(std::move(audit)), log_(log) {}

AdminGate::~AdminGate() = default;

void AdminGate::offer(std::vector<AdminService> services, CallMeter& meter,
                      grpc::ServerBuilder& builder) {
    for (AdminService& each : services) {
        services_.push_back(std::make_unique<GatedService>(*this, std::move(each)));
        builder.RegisterService(services_.back().get());
    }
    std::vector<std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>> all;
    all.push_back(std::make_unique<AnswerNoter::Factory>());
    all.push_back(meter.interceptors());
    builder.experimental().SetInterceptorCreators(std::move(all));
}

void AdminGate::note(const AdminAct& act) const {
    log_.info({"admin_request", "admin request handled"},
              {{"who", act.who},
               {"peer", act.peer},
               {"act", act.act},
               {"on", act.on.substr(0, kLoggedBytesMax)},
               {"answer", act.answer}});
    audit(act);
}

}  // namespace quorate::broker
