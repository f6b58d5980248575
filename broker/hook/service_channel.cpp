#include "broker/hook/service_channel.h"

#include <algorithm>
#include <mutex>
#include <utility>
#include <vector>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/health.grpc.pb.h>

#include "proto/base/periodic_thread.h"
#include "proto/pem/pem_file.h"

namespace quorate::broker {
namespace {

constexpr int kReconnectMsMax = 2'000;
constexpr int kConnectMs = 8'000;
constexpr int kKeepaliveMs = 24 * 3600 * 1000;
constexpr int kUnacknowledgedMs = 12'000;  // after a probe has had its time

Result<std::shared_ptr<grpc::ChannelCredentials>> credentials(const ServiceAddress& service) {
    if (service.ca.empty()) return grpc::InsecureChannelCredentials();
    grpc::SslCredentialsOptions out;
    const std::pair<const std::string*, std::string*> files[] = {
        {&service.ca, &out.pem_root_certs},
        {&service.cert, &out.pem_cert_chain},
        {&service.key, &out.pem_private_key}};
    for (const auto& [file, into] : files) {
        if (file->empty()) continue;
        auto text = pem::read_text(*file);
        if (!text.ok()) return text.error();
        *into = std::move(text).value();
    }
    return grpc::SslCredentials(out);
}

grpc::ChannelArguments channel_arguments(int answer_bytes_max) {
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(answer_bytes_max);
    arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, kReconnectMsMax);
    arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kConnectMs);  // the limit of a connect
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    // Otherwise a new channel would be given the connection of the one that it replaces.
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    // A deadline does not end a write that waits for the socket. With keepalive on, gRPC sets
    // TCP_USER_TIMEOUT, which does.
    arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveMs);
    arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kUnacknowledgedMs);
    return arguments;
}

// gRPC makes the other statuses up by itself.
bool comes_from_peer(const grpc::Status& status) {
    const grpc::StatusCode code = status.error_code();
    return code != grpc::StatusCode::DEADLINE_EXCEEDED && code != grpc::StatusCode::UNAVAILABLE &&
           code != grpc::StatusCode::CANCELLED;
}

}  // namespace

class ServiceChannel::Impl {
  public:
    Impl(std::string target, std::shared_ptr<grpc::ChannelCredentials> secured,
         int answer_bytes_max, const Log& log)
        : target_(std::move(target)),
          credentials_(std::move(secured)),
          arguments_(channel_arguments(answer_bytes_max)),
          log_(log),
          channel_(make_channel()) {
        thread_.start(kQuietMax, [this] { return probe_if_quiet(); });
    }

    ~Impl() {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
        if (probe_ != nullptr) probe_->TryCancel();
    }
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

    [[nodiscard]] std::shared_ptr<grpc::Channel> current() const {
        const std::lock_guard lock(mutex_);
        return channel_;
    }

    void note(const grpc::Status& status) {
        if (!comes_from_peer(status)) return;
        const std::lock_guard lock(mutex_);
        probe_at_ = Steady::now() + kQuietMax;
        if (!std::exchange(lost_, false)) return;
        log_.info({"service_connection_restored", "gRPC service answers again"},
                  {{"target", target_}});
    }

    [[nodiscard]] bool lost() const {
        const std::lock_guard lock(mutex_);
        return lost_;
    }

  private:
    using Steady = std::chrono::steady_clock;

    [[nodiscard]] std::shared_ptr<grpc::Channel> make_channel() const {
        return grpc::CreateCustomChannel(target_, credentials_, arguments_);
    }

    PeriodicThread::Pause probe_if_quiet() {
        {
            const std::lock_guard lock(mutex_);
            const Steady::time_point now = Steady::now();
            if (now < probe_at_) return probe_at_ - now;
            probe_at_ = now + kQuietMax;
        }
        // Released here, since a channel must not be destroyed in a callback of its own.
        std::erase_if(replaced_, [](const auto& each) { return each.use_count() == 1; });
        const std::shared_ptr<grpc::Channel> channel = current();
        const bool connected = channel->GetState(false) == GRPC_CHANNEL_READY;
        if (!connected && !lost()) return {};  // the next call connects
        const grpc::Status status = probe(channel);
        note(status);
        if (connected && status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) replace();
        return {};
    }

    grpc::Status probe(const std::shared_ptr<grpc::Channel>& channel) {
        grpc::ClientContext context;
        context.set_deadline(std::chrono::system_clock::now() + kProbeWithin);
        {
            const std::lock_guard lock(mutex_);
            if (stopped_) return grpc::Status::CANCELLED;
            probe_ = &context;
        }
        grpc::health::v1::HealthCheckResponse answer;
        grpc::Status status = grpc::health::v1::Health::Stub(channel).Check(&context, {}, &answer);
        const std::lock_guard lock(mutex_);
        probe_ = nullptr;
        return status;
    }

    // Calls that are under way end on the old channel.
    void replace() {
        const std::lock_guard lock(mutex_);
        if (Steady::now() < probe_at_) return;  // it has answered another call: busy, not gone
        replaced_.push_back(std::exchange(channel_, make_channel()));
        if (std::exchange(lost_, true)) return;
        log_.warn({"service_connection_lost", "gRPC service stopped answering; reconnecting"},
                  {{"target", target_}});
    }

    static_assert(kProbeWithin > kQuietMax, "replace() tells by probe_at_ whether a call ended");

    const std::string target_;
    const std::shared_ptr<grpc::ChannelCredentials> credentials_;
    const grpc::ChannelArguments arguments_;
    const Log log_;
    std::vector<std::shared_ptr<grpc::Channel>> replaced_;  // of the thread; calls still use them

    mutable std::mutex mutex_;  // guards the rest
    std::shared_ptr<grpc::Channel> channel_;
    Steady::time_point probe_at_ = Steady::now() + kQuietMax;
    grpc::ClientContext* probe_ = nullptr;  // the one under way
    bool lost_ = false;
    bool stopped_ = false;
    PeriodicThread thread_{"service-probe"};
};

ServiceChannel::ServiceChannel(Passkey, std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

ServiceChannel::~ServiceChannel() = default;

Result<std::unique_ptr<ServiceChannel>> ServiceChannel::open(const ServiceAddress& service,
                                                             int answer_bytes_max, const Log& log) {
    auto made = credentials(service);
    if (!made.ok()) return made.error();
    return std::make_unique<ServiceChannel>(
        Passkey{}, std::make_unique<Impl>(service.target, std::move(*made), answer_bytes_max, log));
}

std::shared_ptr<grpc::Channel> ServiceChannel::current() const {
    return impl_->current();
}

void ServiceChannel::note(const grpc::Status& status) {
    impl_->note(status);
}

bool ServiceChannel::lost() const {
    return impl_->lost();
}

}  // namespace quorate::broker
