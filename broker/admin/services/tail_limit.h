// Limits the traces and watches that run through this node, since each holds a thread. Those of
// the web console are counted apart, so that it takes none from quoratectl.
//
// Thread: any.
#pragma once

#include <atomic>

namespace quorate::broker {

class TailLimit {
  public:
    static constexpr int kTailsMax = 4;

    // Counts while it exists.
    class Slot {
      public:
        Slot(TailLimit& limit, bool console)
            : count_(console ? limit.console_ : limit.others_),
              granted_(count_.fetch_add(1) < (console ? limit.console_max_ : kTailsMax)) {}
        ~Slot() { --count_; }
        Slot(const Slot&) = delete;
        Slot& operator=(const Slot&) = delete;

        [[nodiscard]] bool granted() const { return granted_; }

      private:
        std::atomic<int>& count_;
        const bool granted_;
    };

    explicit TailLimit(int console_max) : console_max_(console_max) {}

  private:
    const int console_max_;
    std::atomic<int> console_{0};
    std::atomic<int> others_{0};
};

}  // namespace quorate::broker
