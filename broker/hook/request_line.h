// The requests of one kind that wait for the auth hook. They are sent as a RequestWindow allows, so
// the service works at its own speed, and only for clients that are still there.
//
// Thread: any; no function of a request is called under the lock. Owner: AuthHook.
// Bounded: kWaitingMax requests of kWaitingBytesMax together.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <unordered_map>

#include "broker/hook/hook_question.h"
#include "broker/hook/request_window.h"
#include "proto/base/fair_queue.h"

namespace quorate::broker {

class RequestLine {
  public:
    using Time = RequestWindow::Time;
    // To be called once. True: the request will be sent again, so its failure is not to be
    // reported.
    using Finish = std::function<bool(HookAclAnswer answer)>;
    static constexpr std::size_t kWaitingMax = 2'048;
    static constexpr std::size_t kWaitingBytesMax = std::size_t{8} << 20U;

    struct Request {
        HookScheduling scheduling;
        std::size_t bytes = 0;
        std::function<void(Finish)> send;
        // In place of `send`, when the service is down. Null: it waits, and its owner repeats it.
        std::function<void()> give_up{};
        int failures = 0;
    };

    explicit RequestLine(Time timeout) : timeout_(timeout), window_(timeout) {}

    // False, and nothing will happen, when too many wait or it has stopped.
    [[nodiscard]] bool add(Request request);
    // Also to be called several times a second, for the end of a pause.
    void send_next();
    // Drops what waits.
    void stop();

  private:
    using Shared = std::shared_ptr<Request>;

    bool finish(const Shared& request, Time sent, HookAclAnswer answer);
    // These require the lock.
    [[nodiscard]] bool has_room(const Request& request) const;
    void push(const Shared& request);
    void remove_if(const std::function<bool(const Shared&)>& unwanted);

    const Time timeout_;
    std::mutex mutex_;  // guards the rest
    RequestWindow window_;
    FairQueue<Shared> waiting_;
    std::size_t waiting_bytes_ = 0;
    std::unordered_map<uint64_t, std::size_t> sources_;  // their requests under way
    std::size_t under_way_ = 0;
    Time active_at_{0};    // when a request last ended
    Time progress_at_{0};  // of the last answer, or when the line ceased to be idle
    bool sending_ = false;
    bool stopped_ = false;
};

}  // namespace quorate::broker
