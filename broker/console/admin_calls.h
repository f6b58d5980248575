// Runs the console's calls to the admin server, each with a thread to itself, and hands their
// replies over as JSON.
//
// Thread: the console's, but for `wake`. Bounded: kRunningMax calls run and the others wait, one
// for each connection at most; `streams_max` live streams; kBufferedBytesMax of replies for each,
// or one page. The REST API has limits of its own, so neither kind of caller delays the other.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/console_channel.h"
#include "broker/console/router.h"

namespace quorate::broker::console {

class AdminCalls {
  public:
    static constexpr std::size_t kRunningMax = 6;
    static constexpr std::size_t kRestRunningMax = 16;
    static constexpr std::size_t kRestStreamsMax = 4;
    static constexpr std::size_t kBufferedBytesMax = 256U << 10U;

    struct Progress {
        std::vector<std::string> replies;  // of a stream
        bool done = false;
        std::optional<Failure> failure;
        Response response{};  // of another call, once it is done without a failure
    };

    // `wake` is called on any thread when take() or schedule() has something to do.
    AdminCalls(ConsoleChannel channel, std::size_t streams_max, std::function<void()> wake);
    // Cancels all calls and waits for their threads.
    ~AdminCalls();
    AdminCalls(const AdminCalls&) = delete;
    AdminCalls& operator=(const AdminCalls&) = delete;

    // LimitExceeded for a live stream too many.
    [[nodiscard]] Result<uint64_t> start(ApiCall request);
    // Requires: start() returned `id`, and it was not released.
    [[nodiscard]] Progress take(uint64_t id);
    [[nodiscard]] bool done(uint64_t id) const;
    // Every call is released once. One that is not done is cancelled.
    void release(uint64_t id);
    // Starts waiting calls in the place of those that have finished.
    void schedule();

  private:
    class Call;
    class Threads;

    const ConsoleChannel channel_;
    const std::size_t streams_max_;
    const std::function<void()> wake_;
    const std::unique_ptr<Threads> threads_;
    std::map<uint64_t, std::unique_ptr<Call>> calls_;  // in the order of their arrival
    uint64_t last_id_ = 0;
};

}  // namespace quorate::broker::console
