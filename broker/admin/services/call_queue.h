// Lets a few calls of one kind run at a time. The others wait until their caller gives up.
//
// Thread: gRPC's.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>

namespace grpc {
class ServerContext;
class Status;
}  // namespace grpc

namespace quorate::broker {

class CallQueue {
  public:
    explicit CallQueue(int running_max) : free_(running_max) {}

    grpc::Status run(const grpc::ServerContext& context, const std::function<grpc::Status()>& call);

  private:
    static constexpr int kWaitingMax = 50;  // other kinds need threads too
    static constexpr std::chrono::minutes kWaitMax{2};

    std::mutex mutex_;  // guards the rest
    std::condition_variable freed_;
    int free_;
    int waiting_ = 0;
};

}  // namespace quorate::broker
