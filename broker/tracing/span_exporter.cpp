#include "broker/tracing/span_exporter.h"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/otlp.grpc.pb.h>

#include "broker/tracing/trace_context.h"
#include "proto/base/environment.h"

namespace quorate::broker {
namespace {

namespace otlp = opentelemetry::proto::collector::trace::v1;
using Attributes = google::protobuf::RepeatedPtrField<otlp::KeyValue>;

constexpr int kAnswerBytesMax = 64 << 10;
constexpr std::chrono::seconds kAgainAfter{1};
constexpr uint32_t kSampled = 1;

std::size_t bytes_of(const MessageSpan& span) {
    return sizeof(span) + span.traceparent.size() + span.client_id.size() + span.topic.size();
}

uint64_t nanoseconds(MessageSpan::Time time) {
    return static_cast<uint64_t>(
        std::chrono::duration_cast<std::chrono::nanoseconds>(time.time_since_epoch()).count());
}

void add_text(Attributes& out, const char* key, const std::string& value) {
    otlp::KeyValue& added = *out.Add();
    added.set_key(key);
    added.mutable_value()->set_string_value(value);
}

void add_number(Attributes& out, const char* key, uint64_t value) {
    otlp::KeyValue& added = *out.Add();
    added.set_key(key);
    added.mutable_value()->set_int_value(static_cast<int64_t>(value));
}

// Names of attributes: OpenTelemetry's conventions for messaging; MQTT has none of its own there.
void fill(const MessageSpan& span, Random& random, otlp::Span& out) {
    out.set_trace_id(trace_id(span.traceparent));
    std::string named = span_id(span.traceparent);
    if (span.first) {
        out.set_span_id(std::move(named));
    } else {
        const uint64_t id = random.next() | 1U;  // not zero
        out.set_span_id(std::string(reinterpret_cast<const char*>(&id), sizeof(id)));
        out.set_parent_span_id(std::move(named));
    }
    out.set_flags(kSampled);
    out.set_name(span.what);
    out.set_kind(span.what == std::string_view("publish") ? otlp::Span::KIND_SERVER
                                                          : otlp::Span::KIND_PRODUCER);
    out.set_start_time_unix_nano(nanoseconds(span.began));
    out.set_end_time_unix_nano(nanoseconds(std::max(span.began, span.ended)));
    Attributes& attributes = *out.mutable_attributes();
    add_text(attributes, "messaging.system", "mqtt");
    add_text(attributes, "messaging.operation.name", span.what);
    add_text(attributes, "messaging.destination.name", span.topic);
    add_text(attributes, "messaging.client.id", span.client_id);
    add_number(attributes, "messaging.message.body.size", span.bytes);
    add_number(attributes, "mqtt.qos", static_cast<uint64_t>(span.qos));
    if (span.reason == mqtt::ReasonCode::Success) return;
    add_number(attributes, "mqtt.reason_code", mqtt::number(span.reason));
    if (!mqtt::is_failure(span.reason)) return;
    out.mutable_status()->set_code(otlp::Status::CODE_ERROR);
    out.mutable_status()->set_message(mqtt::to_string(span.reason));
}

// What the protocol says may be sent again.
bool may_pass(grpc::StatusCode code) {
    switch (code) {
        case grpc::StatusCode::CANCELLED:
        case grpc::StatusCode::DEADLINE_EXCEEDED:
        case grpc::StatusCode::ABORTED:
        case grpc::StatusCode::OUT_OF_RANGE:
        case grpc::StatusCode::UNAVAILABLE:
        case grpc::StatusCode::DATA_LOSS:
            return true;
        default:
            return false;
    }
}

}  // namespace

class SpanExporter::Impl {
  public:
    Impl(const SpanExporterOptions& options, std::unique_ptr<ServiceChannel> channel,
         const Log& log)
        : options_(options), log_(log), channel_(std::move(channel)), thread_([this] { run(); }) {}

    void add(MessageSpan span) {
        const std::size_t bytes = bytes_of(span);
        const std::lock_guard lock(mutex_);
        if (stopped_ || bytes_ + bytes > kBytesMax) {
            ++counts_.dropped;
            return;
        }
        bytes_ += bytes;
        waiting_.push_back(std::move(span));
        if (waiting_.size() == 1) changed_.notify_one();
    }

    [[nodiscard]] Counts counts() const {
        const std::lock_guard lock(mutex_);
        return counts_;
    }

    void stop() {
        {
            const std::lock_guard lock(mutex_);
            stopped_ = true;
            stop_by_ = std::chrono::steady_clock::now() + kAnswerWithin;
            changed_.notify_one();
        }
        if (thread_.joinable()) thread_.join();
    }

  private:
    using Batch = std::vector<MessageSpan>;

    void run() {
        ::pthread_setname_np(::pthread_self(), "spans");
        for (Batch batch = take(); !batch.empty(); batch = take()) {
            while (!send(batch)) {
                std::unique_lock lock(mutex_);
                if (changed_.wait_for(lock, kAgainAfter, [this] { return stopped_; })) return;
            }
        }
    }

    // Waits for some; none once it has stopped.
    Batch take() {
        Batch out;
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return stopped_ || !waiting_.empty(); });
        if (stopped_ && std::chrono::steady_clock::now() > stop_by_) return out;
        while (!waiting_.empty() && out.size() < kSpansMax) {
            out.push_back(std::move(waiting_.front()));
            waiting_.pop_front();
        }
        return out;
    }

    // False: the same is to be sent again.
    bool send(const Batch& batch) {
        otlp::ExportTraceServiceRequest request;
        otlp::ResourceSpans& resource = *request.add_resource_spans();
        Attributes& attributes = *resource.mutable_resource()->mutable_attributes();
        add_text(attributes, "service.name", "quorate");
        add_text(attributes, "service.instance.id", options_.node);
        add_text(attributes, "service.version", options_.version);
        otlp::ScopeSpans& scope = *resource.add_scope_spans();
        scope.mutable_scope()->set_name("quorate");
        for (const MessageSpan& span : batch)
            fill(span, random_, *scope.add_spans());
        otlp::ExportTraceServiceResponse answer;
        grpc::ClientContext context;
        context.set_deadline(std::chrono::system_clock::now() + kAnswerWithin);
        const grpc::Status status =
            otlp::TraceService::Stub(channel_->current()).Export(&context, request, &answer);
        channel_->note(status);
        tell(status);
        if (!status.ok() && may_pass(status.error_code())) return false;
        const auto refused = status.ok()
                                 ? static_cast<uint64_t>(answer.partial_success().rejected_spans())
                                 : batch.size();
        const std::lock_guard lock(mutex_);
        counts_.refused += std::min<uint64_t>(refused, batch.size());
        counts_.sent += batch.size() - std::min<uint64_t>(refused, batch.size());
        for (const MessageSpan& span : batch)
            bytes_ -= bytes_of(span);
        return true;
    }

    // Once, when it changes.
    void tell(const grpc::Status& status) {
        if (std::exchange(failing_, !status.ok()) == !status.ok()) return;
        if (status.ok()) {
            log_.info({"otlp_export_recovered", "OTLP trace export recovered"},
                      {{"dropped_spans", counts().dropped}});
        } else {
            log_.warn({"otlp_export_failed", "OTLP trace export failed"},
                      {{"target", options_.target}, {"error", status.error_message()}});
        }
    }

    const SpanExporterOptions options_;
    const Log log_;
    const std::unique_ptr<ServiceChannel> channel_;
    Random random_{system_seed()};  // of the thread, as what follows
    bool failing_ = false;

    mutable std::mutex mutex_;  // guards the rest
    std::condition_variable changed_;
    std::deque<MessageSpan> waiting_;
    std::size_t bytes_ = 0;  // of those, and of what is being sent
    Counts counts_;
    bool stopped_ = false;
    std::chrono::steady_clock::time_point stop_by_;
    std::thread thread_;  // last: it uses the rest
};

SpanExporter::SpanExporter(Passkey, std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

SpanExporter::~SpanExporter() {
    stop();
}

Result<std::unique_ptr<SpanExporter>> SpanExporter::open(const SpanExporterOptions& options,
                                                         const Log& log) {
    auto channel = ServiceChannel::open(options, kAnswerBytesMax, log);
    if (!channel.ok()) return channel.error();
    return std::make_unique<SpanExporter>(
        Passkey{}, std::make_unique<Impl>(options, std::move(*channel), log));
}

void SpanExporter::add(MessageSpan span) {
    impl_->add(std::move(span));
}

SpanExporter::Counts SpanExporter::counts() const {
    return impl_->counts();
}

void SpanExporter::stop() {
    impl_->stop();
}

}  // namespace quorate::broker
