// The time, steps and heap that one connection may use. The time is the thread's CPU time, so a
// busy machine makes no dead letter.
//
// Thread: one. Only the node's total of the heap is shared.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace quorate::broker::connector::sqlite {

class Budget {
  public:
    enum class NodeLimit : uint8_t { Applies, Ignored };
    enum class Exceeded : uint8_t { Nothing, Time, Steps, Heap, NodeHeap };

    explicit Budget(NodeLimit node_limit) : node_limit_(node_limit) {}
    Budget(const Budget&) = delete;
    Budget& operator=(const Budget&) = delete;

    // Begins a compilation or a message.
    void start(std::chrono::nanoseconds time);

    // These three are false from the first excess until the next start(). Cheap enough for every
    // call of a function.
    [[nodiscard]] bool has_time();
    [[nodiscard]] bool take_steps(uint64_t steps);
    [[nodiscard]] bool take_heap(std::size_t bytes);
    void return_heap(std::size_t bytes);

    [[nodiscard]] Exceeded exceeded() const { return exceeded_; }
    [[nodiscard]] std::size_t heap_bytes() const { return heap_bytes_; }

  private:
    const NodeLimit node_limit_;
    Exceeded exceeded_ = Exceeded::Nothing;
    std::chrono::nanoseconds cpu_deadline_{0};
    // The CPU clock costs a system call, and cannot reach its deadline before this.
    std::chrono::steady_clock::time_point check_at_;
    uint64_t steps_ = 0;
    std::size_t heap_bytes_ = 0;
};

}  // namespace quorate::broker::connector::sqlite
