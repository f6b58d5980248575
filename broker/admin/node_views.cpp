#include "broker/admin/node_views.h"

#include <algorithm>
#include <chrono>
#include <random>
#include <thread>

#include <grpcpp/grpcpp.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/inspect/requests.h"
#include "broker/tracing/trace_join.h"
#include "proto/base/url_text.h"

namespace quorate::broker {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kTraceEvery{200};
// A loop that sleeps takes notice of a trace with its next tick.
constexpr std::chrono::milliseconds kTraceBegins{250};

// Ends the trace everywhere, however its reader ends.
class Tail {
  public:
    Tail(const NodeAsker& nodes, const v1::TraceFilter& only) : nodes_(nodes) {
        std::random_device random;
        question_.set_id(uint64_t{random()} << 32U | random());
        *question_.mutable_only() = only;
    }
    ~Tail() {
        question_.set_end(true);
        (void)nodes_.ask_all<requests::TailTrace>(question_);
    }
    Tail(const Tail&) = delete;
    Tail& operator=(const Tail&) = delete;

    // Not ok: what is asked for makes no sense.
    [[nodiscard]] Status take(v1::TraceTailReply& reply) const {
        auto answers = nodes_.ask_all<requests::TailTrace>(question_);
        for (const auto& [node, why] : answers.missing) {
            if (why.code == ErrorCode::InvalidArgument || why.code == ErrorCode::LimitExceeded)
                return why;
        }
        answers.name_missing(*reply.mutable_missing());
        for (auto& [node, part] : answers.parts) {
            for (v1::TraceLine& line : *part.mutable_lines())
                line.set_node(node.value());
            reply.mutable_lines()->MergeFrom(part.lines());
            reply.mutable_reports()->MergeFrom(part.reports());
            reply.set_dropped(reply.dropped() + part.dropped());
        }
        return {};
    }

  private:
    const NodeAsker& nodes_;
    v1::TraceQuestion question_;
};

}  // namespace

grpc::Status trace(const NodeAsker& nodes, const v1::TraceTailRequest& request,
                   const std::function<bool(const v1::TraceTailReply&)>& sink) {
    const auto until = request.seconds() == 0
                           ? Clock::time_point::max()
                           : Clock::now() + std::chrono::seconds(request.seconds());
    const Tail tail(nodes, request.only());
    TraceJoin join;
    for (bool first = true, last = false; !last; first = false) {
        if (!first) std::this_thread::sleep_for(kTraceEvery);
        const auto now = Clock::now();
        last = now >= until;
        v1::TraceTailReply reply;
        if (Status taken = tail.take(reply); !taken.ok()) return status_of(taken.error());
        join.pass(reply, std::chrono::duration_cast<TraceJoin::Time>(now.time_since_epoch()), last);
        if (first) std::this_thread::sleep_for(kTraceBegins);
        if (!sink(reply)) return cancelled();
    }
    return grpc::Status::OK;
}

void add_figures(const NodeAsker& nodes, v1::NodeFiguresReply& reply) {
    const auto answers = nodes.ask_all<requests::ReportFigures>({});
    for (const auto& [node, figures] : answers.parts)
        (*reply.add_nodes() = figures).set_node(node.value());
    answers.name_missing(*reply.mutable_missing());
}

grpc::Status debug(const NodeAsker& nodes, const std::function<bool(const v1::DebugFile&)>& sink) {
    auto answers = nodes.ask_all<requests::CollectDebugFiles>({});
    for (const auto& [node, why] : answers.missing) {
        v1::DebugFile& missing = *answers.parts[node].add_files();
        missing.set_name("missing.txt");
        missing.set_content(why.message + "\n");
    }
    for (auto& [node, part] : answers.parts) {
        for (v1::DebugFile& file : *part.mutable_files()) {
            // The labels of metrics name listeners by their URLs. Options have a mark of their own.
            if (file.name() != "config.yaml") file.set_content(without_url_paths(file.content()));
            file.set_name(fmt::format("node-{}/{}", node.value(), file.name()));
            if (!sink(file)) return cancelled();
        }
    }
    return grpc::Status::OK;
}

}  // namespace quorate::broker
