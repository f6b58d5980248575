#include "cluster/worker/history/history_thread.h"

#include <system_error>
#include <utility>

#include <pthread.h>
#include <sys/resource.h>

namespace quorate::cluster {

bool HistoryThread::start() {
    try {
        if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
    } catch (const std::system_error&) {
        return false;
    }
    return true;
}

void HistoryThread::submit(Job job) {
    std::unique_lock lock(mutex_);
    if (stopped_ || !start()) {
        lock.unlock();
        return job.done({.code = HistoryCode::Unavailable});
    }
    waiting_.push_back(std::move(job));

    changed_.notify_all();
}

void HistoryThread::cancel(ShardId shard) {
    std::list<Job> cancelled;
    {
        std::unique_lock lock(mutex_);
        for (auto at = waiting_.begin(); at != waiting_.end();) {
            const auto job = at++;
            if (job->shard == shard) cancelled.splice(cancelled.end(), waiting_, job);
        }
        if (reading_ == shard) interrupted_ = true;
        changed_.wait(lock, [&] { return reading_ != shard; });
    }
    for (const Job& job : cancelled)
        job.done({.code = HistoryCode::Unavailable});
}

void HistoryThread::stop() {
    std::list<Job> cancelled;
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
        interrupted_ = true;
        cancelled.swap(waiting_);
        changed_.notify_all();
    }
    if (thread_.joinable()) thread_.join();
    for (const Job& job : cancelled)
        job.done({.code = HistoryCode::Unavailable});
}

void HistoryThread::run() {
    using Steady = std::chrono::steady_clock;
    ::pthread_setname_np(::pthread_self(), "history");
    ::setpriority(PRIO_PROCESS, 0, 5);  // lowers only this thread, below loops and workers
    for (;;) {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return stopped_ || !waiting_.empty(); });
        if (stopped_) return;
        const Job job = std::move(waiting_.front());
        waiting_.pop_front();
        reading_ = job.shard;
        interrupted_ = false;
        lock.unlock();
        const auto until = Steady::now() + job.time_max;
        HistoryPage page =
            job.scan.read(*job.store, [&] { return interrupted_ || Steady::now() >= until; });
        lock.lock();
        reading_.reset();
        changed_.notify_all();
        lock.unlock();
        job.done(std::move(page));
    }
}

}  // namespace quorate::cluster
