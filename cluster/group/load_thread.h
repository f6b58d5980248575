// The thread `snapshot-load`, which runs its jobs in order and exists only while it has some.
//
// Thread: any. Owner: the GroupHost. Bounded: one job for each snapshot that has arrived.
#pragma once

#include <deque>
#include <functional>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include <pthread.h>

namespace quorate::cluster {

class LoadThread {
  public:
    LoadThread() = default;
    ~LoadThread() { stop(); }
    LoadThread(const LoadThread&) = delete;
    LoadThread& operator=(const LoadThread&) = delete;

    void submit(std::function<void()> job) {
        std::unique_lock lock(mutex_);
        if (stopped_) return;
        jobs_.push_back(std::move(job));
        if (std::exchange(running_, true)) return;
        if (thread_.joinable()) thread_.join();
        try {
            thread_ = std::thread([this] {
                ::pthread_setname_np(::pthread_self(), "snapshot-load");
                run();
            });
        } catch (const std::system_error&) {
            lock.unlock();
            // No thread can start, and blocking the caller is better than losing the replica.
            run();
        }
    }

    // Waits for the running job, and drops the others.
    void stop() {
        std::unique_lock lock(mutex_);
        stopped_ = true;
        jobs_.clear();
        lock.unlock();
        if (thread_.joinable()) thread_.join();
    }

  private:
    void run() {
        std::unique_lock lock(mutex_);
        while (!jobs_.empty()) {
            std::function<void()> job = std::move(jobs_.front());
            jobs_.pop_front();
            lock.unlock();
            std::exchange(job, nullptr)();
            lock.lock();
        }
        running_ = false;
    }

    std::mutex mutex_;  // guards the rest
    std::deque<std::function<void()>> jobs_;
    bool running_ = false;
    bool stopped_ = false;
    std::thread thread_;
};

}  // namespace quorate::cluster
