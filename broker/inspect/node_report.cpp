#include "broker/inspect/node_report.h"

#include <fstream>

#include <quorate/v1/admin.pb.h>
#include <sys/resource.h>

#include <fmt/format.h>

#include "broker/metrics/memory_watch.h"
#include "proto/base/url_text.h"

namespace quorate::broker {
namespace {

constexpr std::streamoff kLogBytes = 256 << 10;

double cpu_seconds() {
    rusage usage{};
    if (::getrusage(RUSAGE_SELF, &usage) != 0) return 0;
    const auto seconds = [](const timeval& time) {
        return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
    };
    return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

}  // namespace

std::string config_text(const Config& config) {
    std::string out;
    for (const OptionRow& row : option_rows())
        out += fmt::format("{}: {}\n", row.path, value_text(row, config));
    return out;
}

std::string end_of_log(const std::string& file) {
    std::ifstream in(file, std::ios::binary | std::ios::ate);
    if (!in) return file + " cannot be read\n";
    const std::streamoff size = in.tellg();
    const std::streamoff from = size > kLogBytes ? size - kLogBytes : 0;
    std::string text(static_cast<std::size_t>(size - from), '\0');
    in.seekg(from);
    in.read(text.data(), static_cast<std::streamsize>(text.size()));
    text.resize(static_cast<std::size_t>(in.gcount()));
    // An earlier release may have written the file.
    return without_url_paths(from == 0 ? text : text.substr(text.find('\n') + 1));
}

void fill(const Metrics& metrics, const cluster::ClusterCounts& counts, v1::NodeFigures& out) {
    out.set_clients(metrics.total(Metric::Connections));
    out.set_sessions(counts.shards.sessions);
    out.set_received(metrics.total(Metric::PublishReceived));
    out.set_delivered(metrics.total(Metric::PublishDelivered));
    out.set_dropped(metrics.total(Metric::PublishDropped));
    out.set_bytes_received(metrics.total(Metric::BytesReceived));
    out.set_bytes_sent(metrics.total(Metric::BytesSent));
    out.set_queued(counts.shards.queued_messages);
    out.set_retained(counts.shards.retained);
    out.set_leads(counts.groups_leading);
    out.set_cpu_seconds(cpu_seconds());
    out.set_memory_bytes(resident_bytes());
}

}  // namespace quorate::broker
