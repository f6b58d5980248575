#include "broker/server/shortage_watch.h"

#include <algorithm>
#include <fstream>
#include <numeric>
#include <string>
#include <system_error>
#include <utility>

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kShortageSampleEvery{250};

double per_second(uint64_t count, std::chrono::duration<double> time) {
    return static_cast<double>(count) / time.count();
}

bool handles_messages(const std::string& thread) {
    return thread.starts_with("loop-") || thread.starts_with("worker-") || thread == "link" ||
           thread == "link-timer" || thread == "log-writer";
}

}  // namespace

ShortageWatch::ShortageWatch(const Metrics& metrics, Cadence& cadence, const Log& log)
    : metrics_(metrics), cadence_(cadence), log_(log) {
    cadence_.set_lingers(false);
    thread_.start(kShortageSampleEvery, [this] {
        round();
        return kShortageSampleEvery;
    });
}

void ShortageWatch::find_threads() {
    std::error_code error;
    for (std::filesystem::directory_iterator task("/proc/self/task", error), end; task != end;
         task.increment(error)) {
        std::string name;
        std::ifstream(task->path() / "comm") >> name;
        if (handles_messages(name)) threads_.try_emplace(task->path());
    }
}

// The first reading of a thread only sets where its next one starts.
void ShortageWatch::sample_threads(NodeSample& sample) {
    if (threads_.empty()) find_threads();
    for (auto& [folder, counts] : threads_) {
        int64_t ran_ns = 0;
        int64_t waited_ns = 0;
        uint64_t runs = 0;
        if (!(std::ifstream(folder / "schedstat") >> ran_ns >> waited_ns >> runs)) continue;
        const ThreadCounts before = std::exchange(counts, {Time(ran_ns), Time(waited_ns), runs});
        if (before.runs == 0) continue;
        sample.busiest = std::max(sample.busiest, counts.ran - before.ran);
        sample.waited += counts.waited - before.waited;
        sample.runs += counts.runs - before.runs;
    }
}

void ShortageWatch::sample_syncs(NodeSample& sample) {
    const HistogramValue syncs = metrics_.histogram(Metric::RaftFsync);
    const Time syncing(static_cast<int64_t>(syncs.sum));
    const uint64_t count = std::reduce(syncs.buckets.begin(), syncs.buckets.end());
    sample.syncing = syncing - std::exchange(syncing_, syncing);
    sample.syncs = count - std::exchange(syncs_, count);
}

double ShortageWatch::request_rate(Time now) {
    const uint64_t total =
        metrics_.total(Metric::PublishReceived) + metrics_.total(Metric::Connects);
    requests_.emplace_back(now, total);
    if (std::ssize(requests_) > NodeSample::kRateWindow / kShortageSampleEvery + 1)
        requests_.pop_front();
    return per_second(total - requests_.front().second,
                      std::max<Time>(now - requests_.front().first, NodeSample::kRateWindow));
}

void ShortageWatch::round() {
    const Time now = clock_.now();
    NodeSample sample{.passed = now - std::exchange(sampled_at_, now), .rate = request_rate(now)};
    sample_syncs(sample);
    const uint64_t total = metrics_.total(Metric::RaftCommands);
    const double commands = per_second(total - std::exchange(commands_, total), sample.passed);
    sample.idle = sample.rate + commands < NodeSample::kRateMin;
    if (sample.idle) {
        threads_.clear();
        sample.syncs = 0;
    } else {
        sample_threads(sample);
    }
    const Shortage shortage = judge_.judge(now, sample);
    const bool lingers = shortage != Shortage::None;
    if (lingers == cadence_.lingers()) return;
    cadence_.set_lingers(lingers);
    if (lingers) {
        log_.info({"linger_started", "the node is short of capacity, and waits for larger batches"},
                  {{"why", shortage_text(shortage)}});
    } else {
        log_.info({"linger_ended", "the node has capacity to spare, and answers at once"}, {});
    }
}

}  // namespace quorate::broker
