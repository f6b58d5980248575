#include "broker/frontend/open_jobs.h"

#include <algorithm>
#include <utility>

namespace quorate::broker {

using JobCause = cluster::JobFailure::Cause;

namespace {

// After so many deadlines without an answer, the worker is no longer taken to be busy with a stale
// job. It may be one that answers only the jobs that succeed.
constexpr int kSilentDeadlines = 4;

// A stale job has been taken back, but its worker may still be busy with it or have it ahead.
template <typename Jobs>
const typename Jobs::value_type* first_stale(const Jobs& jobs, const cluster::WorkerLoad& load) {
    const typename Jobs::value_type* stale = nullptr;
    for (auto at = jobs.rbegin(); load.overdue > 0 && at != jobs.rend() && !at->overtaken; ++at) {
        if (at->overdue) stale = &*at;
    }
    return stale;
}

}  // namespace

static_assert(cluster::WorkerLoad::kPrefetchMin == AdaptiveWindow::kMin);

bool OpenJobs::admits(const Job& job, uint16_t fixed_prefetch) const {
    // It answers stale jobs one by one, and a new one behind them would only become stale too.
    if (!hangs_ && first_stale(jobs_, load_) != nullptr) return false;
    if (has_suspect_ || job.suspect) return size() == 0;
    // The queue's shards keep to the limit, but a spread queue has two of them. That matters only
    // to a slow worker.
    const bool fast = fixed_prefetch == 0 && load_.earned > cluster::WorkerLoad::kPrefetchMin;
    const uint16_t most = load_.prefetch(fixed_prefetch, UINT16_MAX);
    return fast || size() < most || std::ranges::count_if(jobs_, [&job](const Open& each) {
                                        return each.queue == job.queue && !each.overdue;
                                    }) < most;
}

void OpenJobs::sent(const Job& job, LoopTime now) {
    jobs_.push_back({job, now});
    has_suspect_ = job.suspect;
}

OpenJobs::Found OpenJobs::settle(uint64_t name, bool answered, LoopTime now) {
    const auto found = std::ranges::find(jobs_, name, &Job::name);
    if (found == jobs_.end()) return Found::No;
    const bool overdue = found->overdue;
    if (overdue) --load_.overdue;
    if (!overdue && found->suspect) has_suspect_ = false;
    if (answered) {
        for (auto earlier = found; earlier != jobs_.begin() && !(--earlier)->overtaken;) {
            earlier->overtaken = true;
            earlier->since = std::max(earlier->since, answered_at_);
        }
        answered_at_ = now;
        hangs_ = false;
        load_.earned = static_cast<uint16_t>(
            std::min<uint32_t>(pace_.acknowledged(now, 1, load_.earned, false), UINT16_MAX));
    }
    found == jobs_.begin() ? jobs_.pop_front() : void(jobs_.erase(found));
    if (answered) load_.stalled = first_stale(jobs_, load_) != nullptr;
    return overdue ? Found::Overdue : Found::Open;
}

std::vector<OpenJobs::Failed> OpenJobs::take_overdue(LoopTime now) {
    if (pace_.idle(now)) load_.earned = cluster::WorkerLoad::kPrefetchMin;
    std::vector<Failed> failed;
    const Open* const stale = first_stale(jobs_, load_);
    const bool silent =
        stale != nullptr && now >= std::max(stale->since, answered_at_) +
                                       LoopTime(stale->timeout_ms) * kSilentDeadlines;
    hangs_ = hangs_ || silent;
    bool behind_open = false;
    for (Open& job : jobs_) {
        if (job.overdue) continue;
        // No later job can be overtaken, so none of them has begun either.
        if (behind_open && !job.overtaken) break;
        const LoopTime timeout(job.timeout_ms);
        const LoopTime since = job.overtaken ? job.since : std::max(job.since, answered_at_);
        if (job.timeout_ms == 0 || now < since + timeout) {
            behind_open = true;
            continue;
        }
        const bool behind = job.since < stalled_at_ && answered_at_ <= stalled_at_;
        const bool waited =
            !job.overtaken && (behind || (stale != nullptr && !(silent && job.was_overdue)));
        failed.push_back({job.name, waited ? JobCause::Stalled : JobCause::TimedOut});
        job.overdue = true;
        ++load_.overdue;
        if (job.suspect) has_suspect_ = false;
        if (!behind || job.overtaken) stalled_at_ = now;
        load_.stalled = load_.stalled || !job.overtaken;
        hangs_ = hangs_ || (stale == nullptr && !job.overtaken);
        long_overdue_at_ = now + timeout;
    }
    return failed;
}

bool OpenJobs::stalls_behind(LoopTime since, LoopTime now) {
    constexpr LoopTime kPatience{2'000};
    if (now < std::max(since, answered_at_) + kPatience) return false;
    load_.stalled = true;
    return true;
}

std::vector<OpenJobs::Failed> OpenJobs::take_all(bool by_own_fault) {
    const JobCause blame = jobs_.size() == 1 ? JobCause::Crashed : JobCause::Suspected;
    std::vector<Failed> failed;
    for (const Open& job : std::exchange(*this, {}).jobs_) {
        if (!job.overdue) failed.push_back({job.name, by_own_fault ? blame : JobCause::Unsent});
    }
    return failed;
}

}  // namespace quorate::broker
