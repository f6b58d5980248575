// Runs background work in rounds on a thread of its own. Each round says when the next is due.
//
// Thread: one thread at a time starts and stops it; any may call the rest. Owner: the object whose
// rounds it runs, as its last member, since they use the others. Errors: see try_start().
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "proto/base/result.h"

namespace quorate {

class PeriodicThread {
  public:
    using Pause = std::chrono::nanoseconds;
    // The pause before the next round. Without one the thread ends, and may be started again.
    using Next = std::optional<Pause>;
    using Round = std::function<Next()>;
    enum class Priority : uint8_t { Normal, Low };  // Low yields to the event loops.

    // The longest pause, for a round that waits for wake().
    static constexpr Pause kUntilWoken = std::chrono::hours(24);

    // `name` is a literal of at most 15 characters, which `top -H` shows.
    explicit PeriodicThread(const char* name, Priority priority = Priority::Normal)
        : name_(name), priority_(priority) {}
    ~PeriodicThread() { stop(); }
    PeriodicThread(const PeriodicThread&) = delete;
    PeriodicThread& operator=(const PeriodicThread&) = delete;

    // The first round begins after `first`. Does nothing while it is running, or after stop().
    // Unavailable if the system has no thread to give.
    [[nodiscard]] Status try_start(Pause first, Round round);
    // The same for a thread that the process cannot do without: a failure ends it.
    void start(Pause first, Round round);
    // Ends the present pause or, during a round or before the start, the next one.
    void wake();
    // Waits for the round that is under way. No other follows.
    void stop();

    // Once it is false, the caller sees all that the rounds have written.
    [[nodiscard]] bool running() const { return running_; }
    // A long round watches this, so that stop() does not have to wait for it.
    [[nodiscard]] const std::atomic<bool>& stopping() const { return stopping_; }
    // Pauses within a round. False: it was woken or stopped, and the round should end.
    [[nodiscard]] bool rest(Pause pause);

  private:
    void run(Pause first, const Round& round) noexcept;

    const char* const name_;
    const Priority priority_;
    std::atomic<bool> running_{false};
    std::mutex mutex_;  // is held to change the next two
    std::atomic<bool> stopping_{false};
    bool woken_ = false;
    std::condition_variable changed_;
    std::thread thread_;
};

// Names the calling thread, and lets it yield to the event loops if `priority` is Low.
void set_up_thread(const char* name, PeriodicThread::Priority priority);

}  // namespace quorate
