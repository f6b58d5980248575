#include "proto/base/wake_batch.h"

#include <algorithm>
#include <span>
#include <utility>

namespace quorate {
namespace {

thread_local WakeBatch* open_wake_batch = nullptr;

}  // namespace

void WakeBatch::open() {
    open_wake_batch = this;
}

void WakeBatch::close() {
    if (open_wake_batch != this) return;
    open_wake_batch = nullptr;
    for (InlineWork* work : std::span(work_).first(std::exchange(count_, 0)))
        work->wake_thread();
}

bool WakeBatch::defer(InlineWork& work) {
    WakeBatch* batch = open_wake_batch;
    if (batch == nullptr) return false;
    const auto deferred = std::span(batch->work_).first(batch->count_);
    if (std::ranges::find(deferred, &work) != deferred.end()) return true;
    if (batch->count_ == kWorkMax) return false;
    batch->work_[batch->count_++] = &work;
    return true;
}

}  // namespace quorate
