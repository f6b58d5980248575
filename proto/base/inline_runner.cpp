#include "proto/base/inline_runner.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

thread_local InlineRunner* open_runner = nullptr;

}  // namespace

void InlineRunner::open() {
    const std::chrono::nanoseconds now = clock_.now();
    const std::chrono::nanoseconds passed = now - std::exchange(credited_at_, now);
    credit_ = std::min<std::chrono::nanoseconds>(kBurst, credit_ + passed / 100 * kSharePercent);
    if (credit_.count() > 0) open_runner = this;
}

void InlineRunner::run() {
    if (count_ > 0) {
        std::chrono::nanoseconds began = clock_.now();
        // The work may add more.
        for (std::size_t at = 0; at < count_; ++at) {
            if (credit_.count() <= 0) {
                work_[at]->wake_thread();
                continue;
            }
            work_[at]->run_inline();
            const std::chrono::nanoseconds now = clock_.now();
            credit_ -= now - std::exchange(began, now);
        }
        count_ = 0;
    }
    open_runner = nullptr;
}

bool InlineRunner::defer(InlineWork& work) {
    InlineRunner* runner = open_runner;
    if (runner == nullptr || runner->count_ == kWorkMax) return false;
    runner->work_[runner->count_++] = &work;
    return true;
}

bool InlineRunner::active() {
    return open_runner != nullptr;
}

}  // namespace quorate
