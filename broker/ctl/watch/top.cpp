#include "broker/ctl/watch/top.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <optional>
#include <string>
#include <thread>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/admin.grpc.pb.h>
#include <unistd.h>

#include <fmt/format.h>

#include "broker/ctl/output.h"

namespace quorate::ctl {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kEvery{1000};

struct Sample {
    v1::NodeFiguresReply figures;
    Clock::time_point at;
};

std::optional<Refusal> take(AdminClient& client, const Request& request, Sample& out) {
    out.at = Clock::now();
    return client.ask(request.timeout, [&](const auto& channel, auto& context) {
        return v1::Admin::NewStub(channel)->NodeFiguresList(&context, {}, &out.figures);
    });
}

// "12.3M"
std::string brief(double number) {
    constexpr std::string_view kUnits = " kMGT";
    std::size_t unit = 0;
    for (; number >= 9999.5 && unit + 1 < kUnits.size(); ++unit)
        number /= 1000;
    return unit == 0 ? fmt::format("{:.0f}", number)
                     : fmt::format("{:.0f}{}", number, kUnits[unit]);
}

Rows rows_of(const Sample& before, const Sample& now) {
    Rows out{{"NODE", "CLIENTS", "SESSIONS", "QUEUED", "LEADS", "IN/S", "OUT/S", "DROPPED/S",
              "BYTES IN/S", "BYTES OUT/S", "CPU %", "MEMORY"},
             {},
             {}};
    const double seconds = std::chrono::duration<double>(now.at - before.at).count();
    for (const v1::NodeFigures& each : now.figures.nodes()) {
        // One that has just come, or started anew, has no rates yet.
        v1::NodeFigures then = each;
        for (const v1::NodeFigures& old : before.figures.nodes()) {
            if (old.node() == each.node() && old.cpu_seconds() <= each.cpu_seconds()) then = old;
        }
        const auto rate = [seconds](uint64_t from, uint64_t to) {
            return brief(to < from ? 0 : static_cast<double>(to - from) / seconds);
        };
        out.names.push_back(std::to_string(each.node()));
        out.rows.push_back(
            {std::to_string(each.node()), std::to_string(each.clients()),
             std::to_string(each.sessions()), std::to_string(each.queued()),
             std::to_string(each.leads()), rate(then.received(), each.received()),
             rate(then.delivered(), each.delivered()), rate(then.dropped(), each.dropped()),
             rate(then.bytes_received(), each.bytes_received()),
             rate(then.bytes_sent(), each.bytes_sent()),
             fmt::format("{:.0f}", 100 * (each.cpu_seconds() - then.cpu_seconds()) / seconds),
             brief(static_cast<double>(each.memory_bytes()))});
    }
    return out;
}

std::string state_of(AdminClient& client, const Request& request) {
    const auto status = client.cluster_status(request.timeout);
    if (const auto* refusal = std::get_if<Refusal>(&status)) return refusal->text;
    const auto& cluster = std::get<ClusterView>(status);
    std::string line =
        fmt::format("{} of {} nodes run, {} groups without a known leader, {} moving{}",
                    cluster.running, cluster.nodes, cluster.leaderless, cluster.moving,
                    cluster.not_ready.empty() ? "" : "; not ready: " + cluster.not_ready);
    for (const std::vector<std::string>& problem : problems_of(cluster))
        line += fmt::format("; {}: {}", problem.front(), problem.back());
    return line;
}

}  // namespace

ExitCode show_top(AdminClient& client, const Request& request) {
    const bool table = request.output == OutputForm::Table;
    const bool clears = table && !request.once && ::isatty(STDOUT_FILENO) != 0;
    Sample before;
    std::optional<Refusal> refusal = take(client, request, before);
    for (;;) {
        if (refusal && request.once) {
            fmt::print(stderr, "quoratectl: {}\n", refusal->text);
            return refusal->code;
        }
        std::this_thread::sleep_for(request.watch.value_or(kEvery));
        Sample now;
        refusal = take(client, request, now);
        if (clears) fmt::print("\x1b[H\x1b[2J");
        if (refusal) {
            fmt::print(stderr, "quoratectl: {}\n", refusal->text);
            continue;
        }
        if (table) fmt::print("{}\n\n", one_line(state_of(client, request)));
        fmt::print("{}", shown(now.figures, rows_of(before, now), request.output, request.headers));
        for (const v1::MissingNode& each : now.figures.missing())
            fmt::print(stderr, "quoratectl: without node {}: {}\n", each.node(), each.why());
        std::fflush(stdout);
        if (request.once || std::ferror(stdout) != 0)
            return now.figures.missing().empty() ? ExitCode::Ok : ExitCode::Partial;
        before = std::move(now);
    }
}

}  // namespace quorate::ctl
