// Limits the calls that wait for a history or a queue, since each holds one of gRPC's threads.
//
// Thread: any.
#pragma once

#include <atomic>

namespace quorate::broker {

class WaitSlots {
  public:
    // Most threads are left for other calls.
    static constexpr int kSlots = 32;

    // Counts while it exists.
    class Slot {
      public:
        explicit Slot(WaitSlots& slots) : used_(slots.used_), granted_(used_++ < kSlots) {
            if (!granted_) --used_;
        }
        ~Slot() {
            if (granted_) --used_;
        }
        Slot(const Slot&) = delete;
        Slot& operator=(const Slot&) = delete;

        [[nodiscard]] bool granted() const { return granted_; }

      private:
        std::atomic<int>& used_;
        const bool granted_;
    };

  private:
    std::atomic<int> used_{0};
};

}  // namespace quorate::broker
