// Ends the waits of a connector's thread when it has to stop.
//
// Thread: any.
#pragma once

#include <atomic>
#include <chrono>

namespace quorate::broker::connector {

// An eventfd that is readable from set() until clear().
class Signal {
  public:
    Signal();
    ~Signal();
    Signal(const Signal&) = delete;
    Signal& operator=(const Signal&) = delete;

    // Negative when the process was out of descriptors.
    [[nodiscard]] int fd() const { return fd_; }
    void set() const;
    void clear() const;

  private:
    int fd_;
};

class Interrupt {
  public:
    void request();
    [[nodiscard]] bool requested() const { return requested_.load(std::memory_order_acquire); }
    // Readable once requested. Every wait of a connector includes it.
    [[nodiscard]] int fd() const { return signal_.fd(); }
    // Waits for `events` (POLLIN, POLLOUT) on `other`, which may be -1. False: the time is up, or
    // the interrupt is requested.
    [[nodiscard]] bool wait(int other, short events, std::chrono::milliseconds limit) const;

  private:
    Signal signal_;
    std::atomic<bool> requested_{false};
};

}  // namespace quorate::broker::connector
