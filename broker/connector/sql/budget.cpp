#include "broker/connector/sql/budget.h"

#include <atomic>
#include <ctime>

#include "broker/connector/api/library_memory.h"
#include "broker/connector/sql/sql_limits.h"

namespace quorate::broker::connector::sqlite {
namespace {

// Process-wide, as SQLite's allocator is.
std::atomic<std::size_t> node_heap_bytes{0};

std::chrono::nanoseconds thread_cpu_time() {
    timespec time{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

void Budget::start(std::chrono::nanoseconds time) {
    exceeded_ = Exceeded::Nothing;
    steps_ = 0;
    check_at_ = std::chrono::steady_clock::now() + time;
    cpu_deadline_ = thread_cpu_time() + time;
}

bool Budget::has_time() {
    if (exceeded_ != Exceeded::Nothing) return false;
    const auto now = std::chrono::steady_clock::now();
    if (now < check_at_) return true;
    const std::chrono::nanoseconds left = cpu_deadline_ - thread_cpu_time();
    check_at_ = now + left;
    if (left.count() <= 0) exceeded_ = Exceeded::Time;
    return exceeded_ == Exceeded::Nothing;
}

bool Budget::take_steps(uint64_t steps) {
    if (!has_time()) return false;
    steps_ += steps;
    if (steps_ > kStepsMax) exceeded_ = Exceeded::Steps;
    return exceeded_ == Exceeded::Nothing;
}

bool Budget::take_heap(std::size_t bytes) {
    if (!has_time()) return false;
    if (bytes > kHeapBytesMax - heap_bytes_) {
        exceeded_ = Exceeded::Heap;
        return false;
    }
    const std::size_t before = node_heap_bytes.fetch_add(bytes, std::memory_order_relaxed);
    if (before + bytes > std::min<uint64_t>(kNodeHeapBytesMax, LibraryMemory::sql_heap_bytes()) &&
        node_limit_ == NodeLimit::Applies) {
        node_heap_bytes.fetch_sub(bytes, std::memory_order_relaxed);
        exceeded_ = Exceeded::NodeHeap;
        return false;
    }
    heap_bytes_ += bytes;
    return true;
}

void Budget::return_heap(std::size_t bytes) {
    heap_bytes_ -= bytes;
    node_heap_bytes.fetch_sub(bytes, std::memory_order_relaxed);
}

}  // namespace quorate::broker::connector::sqlite
