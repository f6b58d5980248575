// One share of a node's memory for many buffers of the same kind.
//
// A buffer may grow until it is as large as what is still free, so the largest ones stop first and
// leave room for the next. A quarter of the pool is divided evenly, and no other buffer takes that.
//
// Thread: any; an Account belongs to one. Owner: it outlives its accounts. Spec: G17.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <utility>

namespace quorate {

class MemoryPool {
  public:
    class Account {
      public:
        // Without a pool nothing is limited.
        explicit Account(MemoryPool* pool) : pool_(pool) {
            if (pool_ != nullptr) ++pool_->accounts_;
        }
        ~Account() {
            hold(0);
            if (pool_ != nullptr) --pool_->accounts_;
        }
        Account(const Account&) = delete;
        Account& operator=(const Account&) = delete;

        void hold(uint64_t bytes) {
            if (pool_ != nullptr && bytes != held_)
                pool_->used_ += bytes - std::exchange(held_, bytes);
        }
        // The buffer takes no more once it holds this much.
        [[nodiscard]] uint64_t allowance() const {
            if (pool_ == nullptr) return UINT64_MAX;
            const uint64_t common = pool_->limit_ - pool_->limit_ / 4;
            return std::max(pool_->even_share() / 4, common - std::min(common, pool_->used()));
        }
        [[nodiscard]] bool full() const { return held_ >= allowance(); }

      private:
        MemoryPool* const pool_;
        uint64_t held_ = 0;
    };

    explicit MemoryPool(uint64_t limit) : limit_(limit) {}

    [[nodiscard]] uint64_t limit() const { return limit_; }
    [[nodiscard]] uint64_t used() const { return used_.load(); }
    [[nodiscard]] uint64_t even_share() const { return limit_ / std::max(accounts_.load(), 1U); }

  private:
    const uint64_t limit_;
    std::atomic<uint64_t> used_{0};
    std::atomic<uint32_t> accounts_{0};
};

}  // namespace quorate
