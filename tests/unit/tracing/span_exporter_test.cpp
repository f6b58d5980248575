#include "broker/tracing/span_exporter.h"

#include <condition_variable>
#include <mutex>
#include <utility>
#include <vector>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/otlp.grpc.pb.h>

#include "proto/base/text_file.h"
#include "tests/unit/catch.h"
#include "tests/unit/net/certificates.h"

namespace quorate::broker {
namespace {

namespace otlp = opentelemetry::proto::collector::trace::v1;

constexpr std::chrono::seconds kPatience{20};
constexpr const char* kContext = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

// Takes all, or answers `failure` to the first request.
class Receiver final : public otlp::TraceService::Service {
  public:
    explicit Receiver(const std::shared_ptr<grpc::ServerCredentials>& credentials =
                          grpc::InsecureServerCredentials(),
                      grpc::StatusCode failure = grpc::StatusCode::OK)
        : failure_(failure) {
        grpc::ServerBuilder builder;
        builder.AddListeningPort("127.0.0.1:0", credentials, &port_);
        builder.RegisterService(this);
        server_ = builder.BuildAndStart();
        REQUIRE(server_ != nullptr);
    }
    ~Receiver() override { server_->Shutdown(std::chrono::system_clock::now()); }

    grpc::Status Export(grpc::ServerContext*, const otlp::ExportTraceServiceRequest* request,
                        otlp::ExportTraceServiceResponse* answer) override {
        const std::lock_guard lock(mutex_);
        const grpc::StatusCode code = std::exchange(failure_, grpc::StatusCode::OK);
        if (code != grpc::StatusCode::OK) {
            failed_ = true;
            changed_.notify_all();
            return {code, "not now"};
        }
        for (const otlp::ResourceSpans& resource : request->resource_spans()) {
            for (const otlp::ScopeSpans& scope : resource.scope_spans())
                spans_.insert(spans_.end(), scope.spans().begin(), scope.spans().end());
        }
        if (spans_.back().name() == "bad") answer->mutable_partial_success()->set_rejected_spans(1);
        changed_.notify_all();
        return grpc::Status::OK;
    }

    [[nodiscard]] std::vector<otlp::Span> await(std::size_t count) {
        std::unique_lock lock(mutex_);
        REQUIRE(changed_.wait_for(lock, kPatience, [&] { return spans_.size() >= count; }));
        return spans_;
    }
    void await_failure() {
        std::unique_lock lock(mutex_);
        REQUIRE(changed_.wait_for(lock, kPatience, [&] { return failed_; }));
    }
    [[nodiscard]] uint16_t port() const { return static_cast<uint16_t>(port_); }

  private:
    int port_ = 0;
    std::unique_ptr<grpc::Server> server_;
    std::mutex mutex_;
    std::condition_variable changed_;
    grpc::StatusCode failure_;
    bool failed_ = false;
    std::vector<otlp::Span> spans_;
};

class Rig {
  public:
    explicit Rig(SpanExporterOptions options) {
        LogOptions quiet;
        quiet.level = LogLevel::Error;
        auto logger = Logger::open(quiet);
        REQUIRE(logger.ok());
        logger_ = std::move(logger).value();
        auto opened = SpanExporter::open(options, log());
        REQUIRE(opened.ok());
        exporter = std::move(opened).value();
    }

    [[nodiscard]] Log log() const { return {*logger_, "tracing"}; }
    void add(const char* what, const std::string& topic = "t") const {
        MessageSpan span;
        span.what = what;
        span.traceparent = kContext;
        span.topic = topic;
        span.began = span.ended = std::chrono::system_clock::now();
        exporter->add(std::move(span));
    }

  private:
    std::unique_ptr<Logger> logger_;

  public:
    std::unique_ptr<SpanExporter> exporter;
};

SpanExporterOptions to(const Receiver& receiver, const std::string& host = "127.0.0.1") {
    SpanExporterOptions options;
    options.target = host + ":" + std::to_string(receiver.port());
    return options;
}

}  // namespace

TEST_CASE("Spans that wait when the broker stops are sent, and those refused are counted") {
    Receiver receiver;
    const Rig rig(to(receiver));
    for (int i = 0; i < 1'000; ++i)
        rig.add("publish");
    rig.add("bad");
    rig.exporter->stop();
    CHECK(receiver.await(1'001).size() == 1'001);
    CHECK(rig.exporter->counts().sent == 1'000);
    CHECK(rig.exporter->counts().refused == 1);
    rig.add("late");
    CHECK(rig.exporter->counts().dropped == 1);
}

TEST_CASE("What a receiver cannot take now is sent again, what it refuses is not") {
    Receiver busy(grpc::InsecureServerCredentials(), grpc::StatusCode::UNAVAILABLE);
    const Rig patient(to(busy));
    patient.add("publish");
    CHECK(busy.await(1).size() == 1);
    Receiver strict(grpc::InsecureServerCredentials(), grpc::StatusCode::INVALID_ARGUMENT);
    const Rig told(to(strict));
    told.add("first");
    strict.await_failure();
    told.add("second");
    CHECK(strict.await(1).front().name() == "second");
    CHECK(told.exporter->counts().refused == 1);
}

TEST_CASE("While nobody answers, a bounded number of spans waits") {
    SpanExporterOptions nobody;
    nobody.target = "127.0.0.1:1";
    const Rig rig(nobody);
    const std::string topic(64 << 10, 't');
    for (std::size_t i = 0; i < 2 * SpanExporter::kBytesMax / topic.size(); ++i)
        rig.add("publish", topic);
    const uint64_t dropped = rig.exporter->counts().dropped;
    CHECK(dropped >= 128);
    CHECK(dropped < 140);
}

TEST_CASE("With an authority the receiver has to show a certificate, and may ask for one") {
    const test::Certificates certificates;
    const auto text = [&](const char* name) {
        return read_file_bytes(certificates.file(name), 1 << 20).value();
    };
    grpc::SslServerCredentialsOptions tls(
        GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
    tls.pem_root_certs = text("ca.crt");
    tls.pem_key_cert_pairs.push_back({text("server.key"), text("server.crt")});
    Receiver receiver(grpc::SslServerCredentials(tls));
    SpanExporterOptions options = to(receiver, "localhost");
    options.ca = certificates.file("ca.crt");
    options.cert = certificates.file("server.crt");
    options.key = certificates.file("server.key");
    const Rig rig(options);
    rig.add("publish");
    CHECK(receiver.await(1).size() == 1);
    options.ca = certificates.file("missing");
    CHECK_FALSE(SpanExporter::open(options, rig.log()).ok());
}

}  // namespace quorate::broker
