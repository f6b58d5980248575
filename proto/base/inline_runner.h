// Lets a thread do the work that it has just handed to a sleeping thread, instead of waking that
// thread. At low rates a wake-up costs more than the work, and delays it.
//
// The runner gives at most a fixed share of its time to such work. Under load the other threads are
// therefore woken as usual, and work in parallel.
//
// Thread, Owner: the thread that runs the work. Errors: none.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>

#include "proto/base/environment.h"

namespace quorate {

// Work of a sleeping thread. After `InlineRunner::defer` exactly one of the two is called.
class InlineWork {
  public:
    virtual void run_inline() noexcept = 0;
    virtual void wake_thread() noexcept = 0;

  protected:
    ~InlineWork() = default;
};

class InlineRunner {
  public:
    static constexpr std::size_t kWorkMax = 8;  // between open() and the end of run()
    static constexpr std::chrono::microseconds kBurst{2000};
    static constexpr int kSharePercent = 40;

    explicit InlineRunner(const Clock& clock) : clock_(clock) {}
    InlineRunner(const InlineRunner&) = delete;
    InlineRunner& operator=(const InlineRunner&) = delete;

    // From now until the end of run(), this thread accepts work, unless its share is used up.
    void open();
    [[nodiscard]] bool has_work() const { return count_ > 0; }
    // Runs what was accepted, and what that hands on in turn.
    void run();

    // False: the calling thread does not accept it, and the caller wakes the work's own thread.
    [[nodiscard]] static bool defer(InlineWork& work);
    // Whether the calling thread is between open() and the end of run().
    [[nodiscard]] static bool active();

  private:
    const Clock& clock_;
    std::array<InlineWork*, kWorkMax> work_{};
    std::size_t count_ = 0;
    std::chrono::nanoseconds credit_{kBurst};
    std::chrono::nanoseconds credited_at_{0};
};

}  // namespace quorate
