// `trace`: what traced clients do, a line an event.
#include <algorithm>
#include <cstdio>
#include <utility>

#include <quorate/v1/upkeep.pb.h>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"
#include "proto/mqtt/types.h"

namespace quorate::ctl {
namespace {

constexpr uint32_t kRecorded_s = 600;

std::string receivers_text(const v1::TraceLine& line, bool queued) {
    std::string out;
    uint32_t named = 0;
    for (const v1::TraceReceiver& each : line.receivers()) {
        if ((each.outcome() == "queued") != queued) continue;
        out += fmt::format("{}{}{}", named++ == 0 ? "" : ", ",
                           each.kind() == "connector" ? "connector " : "", each.name());
        if (!queued) out += " (" + each.outcome() + ")";
    }
    const uint32_t all = queued ? line.queued_for() : line.skipped();
    return all > named ? fmt::format("{} and {} more", out, all - named) : out;
}

std::string outcome_text(const v1::TraceLine& line) {
    std::string out = line.outcome();
    if (line.queued_for() > 0)
        out += (out == "queued" ? " for " : ", but queued for ") + receivers_text(line, true);
    if (line.skipped() > 0) out += "; not for " + receivers_text(line, false);
    if (!line.rule().empty()) out += " [" + line.rule() + "]";
    if (!line.why().empty()) out += ": " + line.why();
    return out;
}

std::string line_of(const v1::TraceLine& line, const Output& form) {
    std::string out = fmt::format("{} node {} {:<11} {}", line.at(), form.node(line.node()),
                                  line.what(), line.client_id());
    if (!line.user().empty()) out += " (" + line.user() + ")";
    const bool unsent = line.what() == "deliver" && line.outcome() == "denied";
    if (line.topic().empty()) {
        out += " " + line.address();
    } else if (unsent) {
        out += " " + line.topic();
    } else {
        out += fmt::format(" {} QoS {}", line.topic(), line.qos());
    }
    if (line.what() == "publish" || (line.what() == "deliver" && !unsent))
        out += " " + size_text(line.bytes(), form);
    if (line.reason_code() != 0) {
        out += form.for_people()
                   ? " " + mqtt::describe(static_cast<mqtt::ReasonCode>(line.reason_code()))
                   : fmt::format(" 0x{:02X}", line.reason_code());
    }
    if (!line.detail().empty()) out += ": " + line.detail();
    if (!line.traceparent().empty()) out += " traceparent=" + line.traceparent();
    return out + " => " + outcome_text(line);
}

v1::TraceFilter filter_of(const Request& request) {
    v1::TraceFilter out;
    out.set_client_id(request.clients.client_id);
    out.set_address(request.clients.address);
    out.set_topic(request.value);
    out.set_connections(request.command == "client watch");
    return out;
}

Answer<ExitCode> record_trace(AdminClient& client, const Request& request) {
    v1::RecordRequest asked;
    asked.set_name(request.name);
    *asked.mutable_only() = filter_of(request);
    asked.set_seconds(request.seconds == 0 ? kRecorded_s : request.seconds);
    v1::TraceTailReply reply;
    const char* method =
        request.command == "trace start" ? "Upkeep.TraceStart" : "Upkeep.TraceStop";
    if (auto refusal = client.call({method}, asked, reply)) return *refusal;
    for (const v1::TraceLine& each : reply.lines())
        print(streamed(each, line_of(each, request.output), request.output));
    return tell_missing(request, reply);
}

}  // namespace

Answer<ExitCode> tail_trace(AdminClient& client, const Request& request) {
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(request.timeout);
    v1::TraceTailRequest asked;
    *asked.mutable_only() = filter_of(request);
    asked.set_seconds(static_cast<uint32_t>(std::max<int64_t>(seconds.count(), 1)));
    bool begun = false;
    v1::TraceTailReply reply;
    const auto show = [&] {
        if (!std::exchange(begun, true)) remark("tracing");
        for (const v1::TraceLine& each : reply.lines())
            print(streamed(each, line_of(each, request.output), request.output));
        if (reply.dropped() > 0)
            remark(counted(reply.dropped(), "event") + " dropped: the trace buffer was full");
        if (!reply.missing().empty()) remark(missing_text(reply, request.output.for_errors()));
        return std::ferror(stdout) == 0;
    };
    // The server ends it in time.
    const auto limit = request.timeout + std::chrono::seconds(10);
    if (auto refusal =
            client.call({"Admin.TraceTail", limit, show, [] { return true; }}, asked, reply))
        return *refusal;
    return ExitCode::Ok;
}

void add_trace_commands(CommandTable& table) {
    Request& to = table.to;
    const Flag name{"NAME", &to.name, "", "Name of the trace"};
    const Flag topic{"--topic", &to.value, "FILTER", "Only events on topics that match"};
    table.add_group("trace", "Trace client activity.");
    table.add_lasting("trace tail", tail_trace,
                      "Print client events on all nodes with their outcomes. Runs until --timeout.",
                      "--client pump-7\n--topic 'plant/#' --timeout 5m", table.clients,
                      table.address, topic);
    table.add(
        "trace start", record_trace,
        "Record a trace in the background. Each node keeps its first 1,000 events.",
        "night --client pump-7 --for 8h", name, table.clients, table.address, topic,
        Flag{"--for", &to.seconds, "DURATION", "How long to record, at most 24h (default: 10m)"});
    table.add("trace stop", record_trace, "Stop a recorded trace and print its events.", "night",
              name);
}

}  // namespace quorate::ctl
