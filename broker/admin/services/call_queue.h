// Lets a few calls of one kind run at a time. The others wait until their caller gives up.
//
// Thread: gRPC's.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>

#include <grpcpp/server_context.h>

namespace quorate::broker {

class CallQueue {
  public:
    explicit CallQueue(int running_max) : free_(running_max) {}

    template <typename Call>
    grpc::Status run(const grpc::ServerContext& context, const Call& call) {
        const auto deadline = std::chrono::steady_clock::now() + kWaitMax;
        std::unique_lock lock(mutex_);
        const bool may_wait = ++waiting_ <= kWaitingMax;
        while (free_ == 0 && may_wait && !context.IsCancelled() &&
               std::chrono::steady_clock::now() < deadline)
            freed_.wait_for(lock, std::chrono::milliseconds(100));
        --waiting_;
        if (free_ == 0 || context.IsCancelled())
            return {grpc::StatusCode::RESOURCE_EXHAUSTED,
                    "too many calls of this kind are waiting on this node; try again"};
        --free_;
        lock.unlock();
        grpc::Status status = call();
        lock.lock();
        ++free_;
        freed_.notify_one();
        return status;
    }

  private:
    static constexpr int kWaitingMax = 50;  // other kinds need threads too
    static constexpr std::chrono::minutes kWaitMax{2};

    std::mutex mutex_;  // guards the rest
    std::condition_variable freed_;
    int free_;
    int waiting_ = 0;
};

}  // namespace quorate::broker
