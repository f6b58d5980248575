// This node's part of the service quorate.v1.Upkeep.
#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <sstream>

#include <unistd.h>

#include "broker/inspect/inspected.h"
#include "broker/inspect/node_report.h"
#include "cluster/runtime/damage_watch.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kTraceNameBytesMax = 64;

uint64_t number_at(std::string_view text) {
    uint64_t number = 0;
    std::from_chars(text.data(), text.data() + text.size(), number);
    return number;
}

// Those of `all` that are asked for.
v1::TailReply tail_of(std::vector<v1::Line> all, const v1::TailRequest& request, uint32_t self) {
    for (const v1::Line& read : request.after()) {
        if (read.node() != self) continue;
        std::erase_if(all, [&read](const v1::Line& each) {
            return each.incarnation() == read.incarnation() && each.number() <= read.number();
        });
    }
    const bool cut = request.lines() != 0 && request.lines() < all.size();
    v1::TailReply reply;
    for (std::size_t at = cut ? all.size() - request.lines() : 0; at < all.size(); ++at) {
        all[at].set_node(self);
        *reply.add_lines() = std::move(all[at]);
    }
    return reply;
}

std::vector<v1::Line> log_lines(const Logger& logger, Incarnation start) {
    Logger::Recent recent = logger.recent();
    std::vector<v1::Line> out;
    for (std::string& text : recent.lines) {
        v1::Line& line = out.emplace_back();
        line.set_text(readable(std::move(text)));
        line.set_number(recent.last - recent.lines.size() + out.size());
        line.set_incarnation(start.value());
    }
    return out;
}

const char* changes_with(const OptionRow& row) {
    if (row.change == Change::Live) return can_be_set(row) ? "config set" : "reload";
    return row.change == Change::Restart ? "restart" : "first start";
}

// Spec: proc(5). A thread that has just ended is left out.
void add_thread(const std::filesystem::path& folder, uint32_t self, v1::ThreadListReply& reply) {
    // Of the fields behind the name.
    constexpr std::size_t kFaults = 9;
    constexpr std::size_t kUser = 11;
    constexpr std::size_t kSystem = 12;
    std::string stat;
    std::getline(std::ifstream(folder / "stat"), stat);
    const std::size_t name = stat.find('(') + 1;
    const std::size_t end = stat.rfind(')');
    std::istringstream rest(stat.substr(end + 1));
    std::vector<std::string> fields;
    for (std::string each; rest >> each;)
        fields.push_back(each);
    if (fields.size() <= kSystem) return;
    uint64_t ran_ns = 0;
    uint64_t queued_ns = 0;
    std::ifstream(folder / "schedstat") >> ran_ns >> queued_ns;
    const auto ticks = static_cast<uint64_t>(::sysconf(_SC_CLK_TCK));
    v1::Thread& out = *reply.add_threads();
    out.set_name(readable(stat.substr(name, end - name)));
    out.set_node(self);
    out.set_id(static_cast<uint32_t>(number_at(stat)));
    out.set_state(fields.front());
    out.set_user_ms(number_at(fields[kUser]) * 1000 / ticks);
    out.set_system_ms(number_at(fields[kSystem]) * 1000 / ticks);
    out.set_queued_ms(queued_ns / 1'000'000);
    out.set_major_faults(number_at(fields[kFaults]));
}

Result<v1::TraceTailReply> record(const Inspector::Parts& parts, const v1::RecordRequest& request,
                                  bool ends, uint32_t self) {
    const bool timed =
        request.seconds() > 0 && std::chrono::seconds(request.seconds()) <= TraceHub::kKeptMax;
    if (request.name().empty() || request.name().size() > kTraceNameBytesMax || !(ends || timed)) {
        return Error{
            ErrorCode::InvalidArgument,
            "a trace needs a name of 1 to 64 bytes and a duration of 1 second to 24 hours"};
    }
    v1::TraceQuestion question;
    question.set_name(request.name());
    *question.mutable_only() = request.only();
    question.set_seconds(request.seconds());
    question.set_end(ends);
    v1::TracePart part;
    if (Status taken = parts.status.traces.take(question, part); !taken.ok()) return taken.error();
    // A loop takes notice at the end of a turn; one that is too busy for this has turns enough.
    for (FrontEnd* loop : parts.loops)
        on_loop(*loop, Inspector::kWithin, [] { return true; });
    v1::TraceTailReply reply;
    reply.mutable_lines()->Swap(part.mutable_lines());
    reply.mutable_reports()->Swap(part.mutable_reports());
    if (part.dropped() > 0) {
        v1::MissingNode& rest = *reply.add_missing();
        rest.set_node(self);
        rest.set_why("the trace buffer was full; the last " + std::to_string(part.dropped()) +
                     " events were dropped");
    }
    for (v1::TraceLine& line : *reply.mutable_lines())
        line.set_node(self);
    return reply;
}

}  // namespace

Result<v1::TailReply> requests::TailLog::answer(InspectedNode& node, const Question& request) {
    return tail_of(log_lines(*node.own.logger, node.cluster.incarnation()), request,
                   node.id.value());
}

Result<v1::TailReply> requests::TailAudit::answer(InspectedNode& node, const Question& request) {
    constexpr std::string_view kNumber = "{\"n\":";
    const std::string& file = request.clients() ? node.own.clients_audit_file : node.own.audit_file;
    if (!std::ifstream(file))
        return Error{ErrorCode::NotFound, "this node has no audit log; set audit.enabled"};
    std::istringstream in(end_of_log(file));
    std::vector<v1::Line> all;
    // A line without its end is still being written.
    for (std::string text; std::getline(in, text) && !in.eof();) {
        if (!text.starts_with(kNumber)) continue;
        v1::Line& line = all.emplace_back();
        line.set_number(number_at(text.substr(kNumber.size())));
        line.set_text(readable(text));
    }
    return tail_of(std::move(all), request, node.id.value());
}

Result<v1::OptionListReply> requests::ListOptions::answer(InspectedNode& node,
                                                          const Question& request) {
    const ConfigSnapshot running = node.own.config();
    const std::string& name = request.name();
    const Config defaults;
    v1::OptionListReply reply;
    for (const OptionRow& row : option_rows()) {
        if (!name.empty() && row.path != name && !row.path.starts_with(name + ".")) continue;
        v1::Option& out = *reply.add_options();
        out.set_option(std::string(row.path));
        out.set_node(node.id.value());
        out.set_value(readable(value_text(row, running.config)));
        out.set_held(running.held.holds(row));
        out.set_type(type_text(row));
        out.set_default_value(value_text(row, defaults));
        out.set_changes_with(changes_with(row));
        out.set_meaning(std::string(row.text));
    }
    if (!reply.options().empty()) return reply;
    constexpr std::size_t kShownBytesMax = 100;
    const std::string shown = readable(name.substr(0, kShownBytesMax));
    const std::string near(nearest_option(shown));
    return Error{ErrorCode::NotFound,
                 "unknown option " + shown + (near.empty() ? "" : "; did you mean " + near + "?")};
}

Result<v1::OptionSetReply> requests::SetOptions::answer(InspectedNode& node,
                                                        const Question& request) {
    const auto changes = node.own.set_options({{request.set().begin(), request.set().end()},
                                               {request.unset().begin(), request.unset().end()},
                                               request.replace(),
                                               request.document(),
                                               request.dry_run()});
    if (!changes.ok()) return Error{changes.error().code, readable(changes.error().message)};
    v1::OptionSetReply reply;
    for (const OptionChange& each : *changes) {
        v1::OptionChange& out = *reply.add_changes();
        out.set_option(each.option);
        out.set_node(node.id.value());
        out.set_before(each.before);
        out.set_after(each.after);
    }
    return reply;
}

Result<v1::ListenerListReply> requests::SwitchListener::answer(InspectedNode& node,
                                                               const Question& request) {
    v1::ListenerListReply reply;
    for (ListenerGroup* each : node.own.listeners) {
        const std::string url = each->text();
        if (url != request.listener() && !url.starts_with(request.listener() + "://")) continue;
        if (!request.dry_run()) each->set_enabled(request.enabled());
        v1::Listener& out = *reply.add_listeners();
        fill(*each, out);
        out.set_node(node.id.value());
        out.set_enabled(request.enabled());
    }
    return reply;
}

Result<v1::SnapshotReply> requests::TakeSnapshot::answer(InspectedNode& node, const Question&) {
    const auto log_bytes = [&node] {
        uint64_t sum = 0;
        for (const cluster::ReplicaLook& each : node.cluster.look().replicas())
            sum += each.log_bytes;
        return sum;
    };
    v1::SnapshotReply reply;
    v1::SnapshotMade& out = *reply.add_nodes();
    out.set_node(node.id.value());
    out.set_log_bytes_before(log_bytes());
    if (Status made = node.own.snapshot(); !made.ok()) return made.error();
    log_bytes();  // workers cut at the end of a turn, and this may still be a part of that one
    out.set_log_bytes(log_bytes());
    return reply;
}

Result<v1::ScrubReply> requests::ScrubFiles::answer(InspectedNode& node, const Question& request) {
    storage::Scrubber& scrubber = node.cluster.damage().scrubber();
    if (request.start()) scrubber.request();
    const storage::ScrubState state = scrubber.state();
    v1::ScrubReply reply;
    v1::ScrubState& out = *reply.add_nodes();
    out.set_node(node.id.value());
    out.set_running(state.running);
    out.set_complete(state.complete);
    out.set_checked_bytes(state.checked_bytes);
    out.set_total_bytes(state.total_bytes);
    for (const std::string& file : state.damaged)
        out.add_damaged(readable(file));
    return reply;
}

Result<v1::MetricListReply> requests::ListMetrics::answer(InspectedNode& node,
                                                          const Question& request) {
    const std::string& part = request.name();
    v1::MetricListReply reply;
    std::istringstream in(node.metrics_page());
    for (std::string line; std::getline(in, line);) {
        const std::size_t blank = line.rfind(' ');
        if (line.starts_with('#') || blank == std::string::npos || line.find(part) >= blank)
            continue;
        v1::Sample& out = *reply.add_samples();
        out.set_metric(line.substr(0, blank));
        out.set_node(node.id.value());
        out.set_value(std::strtod(line.c_str() + blank, nullptr));
    }
    if (reply.samples().empty())
        return Error{ErrorCode::NotFound, "no metric name contains " + part};
    return reply;
}

Result<v1::ThreadListReply> requests::ListThreads::answer(InspectedNode& node, const Question&) {
    v1::ThreadListReply reply;
    std::error_code error;
    for (std::filesystem::directory_iterator at("/proc/self/task", error), end; !error && at != end;
         at.increment(error)) {
        add_thread(at->path(), node.id.value(), reply);
    }
    if (error) return Error{ErrorCode::Io, "/proc/self/task: " + error.message()};
    return reply;
}

Result<v1::TraceTailReply> requests::StartTrace::answer(InspectedNode& node,
                                                        const Question& request) {
    return record(node, request, false, node.id.value());
}

Result<v1::TraceTailReply> requests::StopTrace::answer(InspectedNode& node,
                                                       const Question& request) {
    return record(node, request, true, node.id.value());
}

}  // namespace quorate::broker
