#include "broker/ctl/watch/tracing.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <string>
#include <utility>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/admin.grpc.pb.h>
#include <quorate/v1/upkeep.pb.h>

#include <fmt/format.h>

#include "broker/ctl/output.h"
#include "broker/ctl/upkeep/replies.h"

namespace quorate::ctl {
namespace {

constexpr uint32_t kRecorded_s = 600;

std::string line_of(const v1::TraceLine& line) {
    std::string out =
        fmt::format("{} node {} {:<11} {}", line.at(), line.node(), line.what(), line.client_id());
    if (!line.user().empty()) out += " (" + line.user() + ")";
    if (line.topic().empty()) {
        out += " " + line.address();
    } else {
        out += fmt::format(" {} QoS {}", line.topic(), line.qos());
    }
    if (line.what() == "publish" || line.what() == "deliver")
        out += fmt::format(" {} bytes", line.bytes());
    if (line.reason_code() != 0) out += fmt::format(" 0x{:02X}", line.reason_code());
    if (!line.detail().empty()) out += ": " + line.detail();
    if (!line.traceparent().empty()) out += " traceparent=" + line.traceparent();
    return out;
}

v1::TraceFilter filter_of(const Request& request) {
    v1::TraceFilter out;
    out.set_client_id(request.clients.client_id);
    out.set_address(request.clients.address);
    out.set_topic(request.value);
    out.set_connections(request.verb == Verb::ClientWatch);
    return out;
}

}  // namespace

Answer<ExitCode> record_trace(AdminClient& client, const Request& request) {
    v1::RecordRequest asked;
    asked.set_name(request.name);
    *asked.mutable_only() = filter_of(request);
    asked.set_seconds(request.seconds == 0 ? kRecorded_s : request.seconds);
    v1::TraceTailReply reply;
    const char* method =
        request.verb == Verb::TraceStart ? "Upkeep.TraceStart" : "Upkeep.TraceStop";
    if (auto refusal = client.call({method, request.timeout}, asked, reply)) return *refusal;
    for (const v1::TraceLine& each : reply.lines())
        print(streamed(each, line_of(each), request.output));
    return tell_missing(reply);
}

ExitCode tail_trace(AdminClient& client, const Request& request) {
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(request.timeout);
    v1::TraceTailRequest asked;
    *asked.mutable_only() = filter_of(request);
    asked.set_seconds(static_cast<uint32_t>(std::max<int64_t>(seconds.count(), 1)));
    bool begun = false;
    // The server ends it in time.
    const auto limit = request.timeout + std::chrono::seconds(10);
    const auto refusal = client.ask(limit, [&](const auto& channel, auto& context) {
        const auto stub = v1::Admin::NewStub(channel);
        const auto reader = stub->TraceTail(&context, asked);
        v1::TraceTailReply reply;
        while (reader->Read(&reply)) {
            if (!std::exchange(begun, true)) fmt::print(stderr, "quoratectl: tracing\n");
            for (const v1::TraceLine& each : reply.lines())
                fmt::print("{}", streamed(each, line_of(each), request.output));
            if (reply.dropped() > 0)
                fmt::print(stderr, "quoratectl: {} events had no room\n", reply.dropped());
            for (const v1::MissingNode& each : reply.missing())
                fmt::print(stderr, "quoratectl: without node {}: {}\n", each.node(), each.why());
            std::fflush(stdout);
            if (std::ferror(stdout) != 0) context.TryCancel();
        }
        return reader->Finish();
    });
    if (!refusal) return ExitCode::Ok;
    fmt::print(stderr, "quoratectl: {}\n", refusal->text);
    return refusal->code;
}

}  // namespace quorate::ctl
