#include "broker/admin/services/call_queue.h"

#include <grpcpp/server_context.h>

namespace quorate::broker {

grpc::Status CallQueue::run(const grpc::ServerContext& context,
                            const std::function<grpc::Status()>& call) {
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

}  // namespace quorate::broker
