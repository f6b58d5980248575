// `metrics` and `top`: what the nodes count, and a live view of their rates and load.
#include <cstdio>
#include <thread>
#include <utility>

#include <quorate/v1/upkeep.pb.h>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"

namespace quorate::ctl {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kEvery{1000};

struct Sample {
    v1::NodeFiguresReply figures;
    Clock::time_point at;
};

std::optional<Refusal> take_sample(AdminClient& client, Sample& out) {
    out.at = Clock::now();
    return client.call({"Admin.NodeFiguresList"}, v1::NodeFiguresRequest(), out.figures);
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

Rows rows_of(const Sample& before, const Sample& now, const Output& form) {
    Rows out{{"NODE", "CLIENTS", "SESSIONS", "QUEUED", "LEADS", "IN/S", "OUT/S", "DROPPED/S",
              "BYTES IN/S", "BYTES OUT/S", "CPU %", "MEMORY"},
             {},
             {},
             true};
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
            {form.node(each.node()), std::to_string(each.clients()),
             std::to_string(each.sessions()), std::to_string(each.queued()),
             std::to_string(each.leads()), rate(then.received(), each.received()),
             rate(then.delivered(), each.delivered()), rate(then.dropped(), each.dropped()),
             rate(then.bytes_received(), each.bytes_received()),
             rate(then.bytes_sent(), each.bytes_sent()),
             fmt::format("{:.0f}", 100 * (each.cpu_seconds() - then.cpu_seconds()) / seconds),
             form.for_people() ? human_bytes(each.memory_bytes())
                               : brief(static_cast<double>(each.memory_bytes()))});
    }
    return out;
}

Answer<ExitCode> show_top(AdminClient& client, const Request& request) {
    const bool table = request.output == OutputForm::Table;
    Sample before;
    std::optional<Refusal> refusal = take_sample(client, before);
    for (;;) {
        if (refusal && request.once) return *refusal;
        std::this_thread::sleep_for(request.refresh.value_or(kEvery));
        Sample now;
        refusal = take_sample(client, now);
        if (table && !request.once && request.output.terminal) clear_screen();
        if (refusal) {
            if (!request.once) remark(refusal->text);
            continue;
        }
        if (v1::ClusterStatusReply cluster; table) {
            const auto failed = client.call({"Admin.ClusterStatus"}, cluster);
            print(escaped(failed ? failed->text : cluster_summary(cluster)) + "\n\n");
        }
        const ExitCode code = tell(request, now.figures, rows_of(before, now, request.output));
        if (request.once || std::ferror(stdout) != 0) return code;
        before = std::move(now);
    }
}

}  // namespace

void add_metrics_commands(CommandTable& table) {
    Request& to = table.to;
    const auto add_top = [&](const char* path) {
        table.add(path, show_top, "Show live rates, queues and load per node.",
                  "--once\n--watch 5s", Flag{"--once", &to.once, "", "Print one sample and exit"},
                  Flag{"--watch", &to.refresh, "DURATION", "Sampling interval (default: 1s)"});
    };
    add_top("top");
    table.add_group("metrics", "Show the metrics of the nodes.");
    table.add(
        "metrics show",
        listing<v1::MetricListReply>("Upkeep.MetricList", pick_request,
                                     {"metric", "node", "value"}),
        "Print the Prometheus metrics.", "--name quorate_connections --node n1",
        Flag{"--name", &to.name, "TEXT", "Only metrics with this text in their name or labels"},
        table.one_node, table.watch);
    add_top("metrics top");
}

}  // namespace quorate::ctl
