#include "broker/auth/work_pool.h"

#include <utility>

#include "proto/base/periodic_thread.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kFewTasks = 32;

}  // namespace

WorkPool::WorkPool(const char* name, uint32_t threads, std::size_t waiting_max)
    : waiting_max_(waiting_max) {
    for (uint32_t i = 0; i < threads; ++i)
        threads_.emplace_back([this, name] { work(name); });
}

WorkPool::~WorkPool() {
    stop();
}

bool WorkPool::submit(Task task, uint64_t source) {
    {
        const std::lock_guard lock(mutex_);
        if (stopped_ || waiting_.size() >= waiting_max_) return false;
        const bool scarce = waiting_.size() > waiting_max_ - waiting_max_ / 4;
        if (scarce && waiting_.count(source) >= kFewTasks) return false;
        waiting_.push(source, std::move(task));
    }
    more_.notify_one();
    return true;
}

std::size_t WorkPool::waiting() const {
    const std::lock_guard lock(mutex_);
    return waiting_.size();
}

void WorkPool::work(const char* name) {
    set_up_thread(name, PeriodicThread::Priority::Low);
    for (;;) {
        Task task;
        {
            std::unique_lock lock(mutex_);
            more_.wait(lock, [this] { return stopped_ || !waiting_.empty(); });
            if (stopped_) return;
            if (auto next = waiting_.pop()) task = std::move(*next);
        }
        task();
    }
}

void WorkPool::stop() {
    FairQueue<Task> dropped;
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
        std::swap(dropped, waiting_);
    }
    more_.notify_all();
    for (std::thread& thread : threads_) {
        if (thread.joinable()) thread.join();
    }
}

}  // namespace quorate::broker
