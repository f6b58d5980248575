#include "broker/admin/metrics_text.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <memory>
#include <vector>

#include <poll.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

namespace quorate::broker {
namespace {

constexpr double kNanosecondsPerSecond = 1e9;

double exported(MetricUnit unit, uint64_t value) {
    const auto number = static_cast<double>(value);
    return unit == MetricUnit::Seconds ? number / kNanosecondsPerSecond : number;
}

prometheus::MetricType type_of(MetricKind kind) {
    switch (kind) {
        case MetricKind::Counter:
        case MetricKind::CounterSet:
            return prometheus::MetricType::Counter;
        case MetricKind::Gauge:
        case MetricKind::GaugeSet:
            return prometheus::MetricType::Gauge;
        case MetricKind::Histogram:
            return prometheus::MetricType::Histogram;
    }
    return prometheus::MetricType::Untyped;
}

prometheus::ClientMetric::Histogram histogram_of(MetricUnit unit, const HistogramValue& value) {
    prometheus::ClientMetric::Histogram out;
    uint64_t cumulative = 0;
    for (size_t i = 0; i < value.bounds.size(); ++i) {
        cumulative += value.buckets[i];
        out.bucket.push_back({cumulative, exported(unit, value.bounds[i])});
    }
    out.sample_count = cumulative + value.buckets.back();
    out.sample_sum = exported(unit, value.sum);
    return out;
}

// "method,result" and "jwt,refused" are two labels.
std::vector<prometheus::ClientMetric::Label> labels_of(std::string_view keys,
                                                       std::string_view values) {
    std::vector<prometheus::ClientMetric::Label> labels;
    while (!keys.empty()) {
        const size_t key = std::min(keys.find(','), keys.size());
        const size_t value = std::min(values.find(','), values.size());
        labels.push_back({std::string(keys.substr(0, key)), std::string(values.substr(0, value))});
        keys.remove_prefix(std::min(key + 1, keys.size()));
        values.remove_prefix(std::min(value + 1, values.size()));
    }
    return labels;
}

prometheus::MetricFamily family_of(const Metrics& metrics, Metric metric, const MetricRow& row) {
    prometheus::MetricFamily family;
    family.name = row.name;
    family.help = row.help;
    family.type = type_of(row.kind);
    for (size_t label = 0; label < row.label_values.size(); ++label) {
        prometheus::ClientMetric sample;
        sample.label = labels_of(row.label_key, row.label_values[label]);
        if (row.kind == MetricKind::Histogram) {
            sample.histogram = histogram_of(row.unit, metrics.histogram(metric, label));
        } else {
            const double value = exported(row.unit, metrics.value(metric, label));
            sample.counter.value = value;
            sample.gauge.value = value;
        }
        family.metric.push_back(std::move(sample));
    }
    return family;
}

prometheus::MetricFamily build_family(const BuildInfo& build) {
    prometheus::MetricFamily family;
    family.name = "quorate_build_info";
    family.help = "Always 1. The labels give the version, revision and compiler.";
    family.type = prometheus::MetricType::Gauge;
    prometheus::ClientMetric sample;
    sample.label = {
        {"version", build.version}, {"revision", build.revision}, {"compiler", build.compiler}};
    sample.gauge.value = 1;
    family.metric.push_back(std::move(sample));
    return family;
}

// The first two numbers of /proc/self/statm, in pages: virtual and resident memory.
std::array<uint64_t, 2> memory_pages() {
    std::array<unsigned long, 2> pages{};
    const std::unique_ptr<FILE, int (*)(FILE*)> file(std::fopen("/proc/self/statm", "re"),
                                                     &std::fclose);
    if (!file || std::fscanf(file.get(), "%lu %lu", &pages[0], &pages[1]) != 2) return {0, 0};
    return {pages[0], pages[1]};
}

// So many numbers the kernel has places for; open ones lie below.
int descriptor_places() {
    const std::unique_ptr<FILE, int (*)(FILE*)> file(std::fopen("/proc/self/status", "re"),
                                                     &std::fclose);
    std::array<char, 256> line{};
    int places = 0;
    while (file && std::fgets(line.data(), static_cast<int>(line.size()), file.get()) != nullptr) {
        if (std::sscanf(line.data(), "FDSize: %d", &places) == 1) break;
    }
    return places;
}

// Since Linux 6.2 the folder's size says it.
uint64_t open_descriptors() {
    struct stat folder {};
    if (::stat("/proc/self/fd", &folder) == 0 && folder.st_size > 0) {
        return static_cast<uint64_t>(folder.st_size);
    }
    return count_descriptors();
}

uint64_t nanoseconds(const timeval& time) {
    return static_cast<uint64_t>(time.tv_sec) * 1'000'000'000 +
           static_cast<uint64_t>(time.tv_usec) * 1000;
}

uint64_t since_epoch(std::chrono::system_clock::time_point time) {
    return static_cast<uint64_t>(
        std::chrono::duration_cast<std::chrono::nanoseconds>(time.time_since_epoch()).count());
}

}  // namespace

// To read the folder takes 8 ms with 10,000 clients; a poll that waits for nothing tells in one
// which numbers are free.
uint64_t count_descriptors() {
    constexpr int kStep = 256;
    std::array<pollfd, kStep> asked{};
    uint64_t open = 0;
    for (int first = 0, end = descriptor_places(); first < end; first += kStep) {
        int next = first;
        for (pollfd& each : asked)
            each = {next++, 0, 0};
        if (::poll(asked.data(), asked.size(), 0) < 0) break;
        open += static_cast<uint64_t>(std::ranges::count_if(
            asked, [](const pollfd& each) { return (each.revents & POLLNVAL) == 0; }));
    }
    return open;
}

MetricsText::MetricsText(Metrics& metrics, const Logger& logger, BuildInfo build,
                         std::string data_dir, std::function<void(MetricsShard&)> refresh)
    : metrics_(metrics),
      logger_(logger),
      build_(std::move(build)),
      data_dir_(std::move(data_dir)),
      refresh_(std::move(refresh)),
      shard_(metrics.make_shard()),
      started_(std::chrono::system_clock::now()) {
    // A node that rejoins makes a new one of these in the same process.
    static const auto kFirstStarted = started_;
    process_started_ = kFirstStarted;
}

std::string MetricsText::page() {
    const std::lock_guard lock(mutex_);
    refresh_process();
    refresh_log();
    refresh_disk();
    if (refresh_) refresh_(shard_);
    std::vector<prometheus::MetricFamily> families;
    families.push_back(build_family(build_));
    const auto rows = metric_rows();
    for (size_t i = 0; i < rows.size(); ++i) {
        families.push_back(family_of(metrics_, static_cast<Metric>(i), rows[i]));
    }
    return prometheus::TextSerializer().Serialize(families);
}

void MetricsText::refresh() {
    const std::lock_guard lock(mutex_);
    if (refresh_) refresh_(shard_);
}

void MetricsText::refresh_process() {
    shard_.set<Metric::StartTime>(since_epoch(started_));
    shard_.set<Metric::ProcessStartTime>(since_epoch(process_started_));
    rusage usage{};
    if (::getrusage(RUSAGE_SELF, &usage) == 0) {
        shard_.set<Metric::ProcessCpu>(nanoseconds(usage.ru_utime) + nanoseconds(usage.ru_stime));
    }
    const auto page_bytes = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
    const auto [virtual_pages, resident_pages] = memory_pages();
    shard_.set<Metric::ProcessVirtual>(virtual_pages * page_bytes);
    shard_.set<Metric::ProcessResident>(resident_pages * page_bytes);
    shard_.set<Metric::ProcessOpenFds>(open_descriptors());
    rlimit descriptors{};
    if (::getrlimit(RLIMIT_NOFILE, &descriptors) == 0) {
        shard_.set<Metric::ProcessMaxFds>(descriptors.rlim_cur);
    }
}

void MetricsText::refresh_log() {
    shard_.set<Metric::LogMessages>(LogLevelLabel::Error, logger_.lines(LogLevel::Error));
    shard_.set<Metric::LogMessages>(LogLevelLabel::Warn, logger_.lines(LogLevel::Warn));
    shard_.set<Metric::LogMessages>(LogLevelLabel::Info, logger_.lines(LogLevel::Info));
    shard_.set<Metric::LogMessages>(LogLevelLabel::Debug, logger_.lines(LogLevel::Debug));
    shard_.set<Metric::LogSuppressed>(logger_.suppressed_lines());
    shard_.set<Metric::LogLost>(logger_.lost_lines());
}

void MetricsText::refresh_disk() {
    struct statvfs disk {};
    if (data_dir_.empty() || ::statvfs(data_dir_.c_str(), &disk) != 0) return;
    const uint64_t block = disk.f_frsize;
    shard_.set<Metric::DiskFree>(block * disk.f_bavail);
    shard_.set<Metric::DiskUsed>(block * (disk.f_blocks - disk.f_bfree));
}

}  // namespace quorate::broker
