// The large payloads that one thread holds, each once, however many receivers wait for it.
//
// Equal bytes get the same block. A view of one of the pool's own blocks is found by its address,
// so a fan-out pays for one comparison and not for one per receiver. A payload that is nearly all
// of a block elsewhere, such as the packet that brought it, is not copied.
//
// Thread: its owner's; blocks may be held and released by any. Errors: none. Bounded: a block that
// nobody else holds is freed by tidy(), so those who hold blocks bound the pool.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "proto/base/bytes.h"

namespace quorate {

class PayloadPool {
  public:
    // A smaller payload is cheaper to copy.
    static constexpr std::size_t kBytesMin = std::size_t{8} << 10U;

    // While it lives, the pool knows that payloads may lie in these blocks, which outlive it.
    class Sources {
      public:
        Sources(PayloadPool& pool, std::span<const SharedBytes> blocks)
            : pool_(pool), before_(std::exchange(pool.sources_, blocks)) {}
        ~Sources() { pool_.sources_ = before_; }
        Sources(const Sources&) = delete;
        Sources& operator=(const Sources&) = delete;

      private:
        PayloadPool& pool_;
        std::span<const SharedBytes> before_;
    };

    // For another thread, and not kept here: a part of one of the sources, or else a copy.
    [[nodiscard]] SharedBytes block_of(std::string_view bytes) const;
    // The result is valid until tidy() or sweep(); keep a copy of it for longer.
    [[nodiscard]] const SharedBytes& share(std::string_view bytes);
    // The same for bytes that lie in `owner`. They are compared once until the next tidy().
    [[nodiscard]] const SharedBytes& share(std::string_view bytes, const SharedBytes& owner);
    // Whether share() would add nothing. `owner` as above, or null.
    [[nodiscard]] bool holds(std::string_view bytes, const SharedBytes* owner = nullptr) const;

    // Once a turn: sweeps as often as a constant cost per call and per byte allows.
    void tidy() {
        if (!blocks_.empty()) sweep_if_due();
    }
    // Frees every block that nobody else holds.
    void sweep();
    [[nodiscard]] uint64_t bytes() const { return bytes_; }

  private:
    struct Block {
        SharedBytes bytes;
        uint64_t hash = 0;
    };
    struct Alias {
        SharedBytes owner;  // keeps the address from being used again
        const SharedBytes* block = nullptr;
    };

    [[nodiscard]] const SharedBytes* by_address(std::string_view bytes) const;
    [[nodiscard]] const SharedBytes* by_content(std::string_view bytes, uint64_t hash) const;
    void sweep_if_due();

    std::unordered_map<const char*, Block> blocks_;
    std::unordered_map<uint64_t, const char*> hashes_;  // of blocks that collide, the newest
    std::unordered_map<const char*, Alias> aliases_;
    std::span<const SharedBytes> sources_;
    uint64_t bytes_ = 0;
    uint64_t added_ = 0;     // bytes, since the last sweep
    std::size_t calls_ = 0;  // of tidy(), likewise
};

}  // namespace quorate
