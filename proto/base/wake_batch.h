// Collects the wake-ups that a thread causes during one step, and makes each once at its end.
//
// A thread that runs several event loops would otherwise wake a worker, and write to another node,
// once for each of them.
//
// Thread, Owner: the thread that takes the step. Errors: none.
#pragma once

#include <array>
#include <cstddef>

#include "proto/base/inline_runner.h"

namespace quorate {

class WakeBatch {
  public:
    static constexpr std::size_t kWorkMax = 16;

    WakeBatch() = default;
    ~WakeBatch() { close(); }
    WakeBatch(const WakeBatch&) = delete;
    WakeBatch& operator=(const WakeBatch&) = delete;

    // Requires: the thread does not sleep between a defer() and close().
    void open();
    // Calls wake_thread() of what was deferred, in the order of arrival. Does nothing unless open.
    void close();

    // False: the calling thread has no open batch with room, and the caller acts at once.
    [[nodiscard]] static bool defer(InlineWork& work);

  private:
    std::array<InlineWork*, kWorkMax> work_{};
    std::size_t count_ = 0;
};

}  // namespace quorate
