// Threads for what takes a processor for milliseconds: the check of a password. Loops never do it.
//
// Thread: submit() from any; tasks run on the pool's threads, which yield to the loops. Owner: the
// broker, which stops it before it destroys what tasks refer to. Bounded: so many threads, and so
// many tasks that wait; further ones are refused.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <thread>
#include <vector>

#include "proto/base/fair_queue.h"
#include "proto/base/task.h"

namespace quorate::broker {

class WorkPool {
  public:
    // `name` is a literal of at most 15 characters, which `top -H` shows for each thread.
    WorkPool(const char* name, uint32_t threads, std::size_t waiting_max);
    ~WorkPool();
    WorkPool(const WorkPool&) = delete;
    WorkPool& operator=(const WorkPool&) = delete;

    // False, and nothing will happen, when too many wait or the pool has stopped. Sources take
    // turns, and the last quarter of the room is kept for those with few tasks waiting.
    [[nodiscard]] bool submit(Task task, uint64_t source = 0);
    [[nodiscard]] std::size_t waiting() const;
    // Tasks that run end, those that wait are dropped. Once it returns no task runs.
    void stop();

  private:
    void work(const char* name);

    const std::size_t waiting_max_;
    mutable std::mutex mutex_;
    std::condition_variable more_;
    FairQueue<Task> waiting_;  // guarded by mutex_
    bool stopped_ = false;     // the same
    std::vector<std::thread> threads_;
};

}  // namespace quorate::broker
