#include "proto/base/bytes.h"

#include <cstdlib>
#include <functional>
#include <memory>
#include <new>

#include "proto/base/assert.h"

namespace quorate {

// The bytes follow it, or a Part that says where they are.
struct SharedBytes::Block {
    struct Part {
        SharedBytes whole;  // never a part itself
        const std::byte* data;
    };

    std::atomic<uint32_t> holders;
    bool is_part;
    std::size_t size;
    [[nodiscard]] std::byte* data() { return reinterpret_cast<std::byte*>(this + 1); }
    [[nodiscard]] Part* part() { return reinterpret_cast<Part*>(this + 1); }
};

SharedBytes::Block* SharedBytes::allocate(std::size_t size) {
    void* memory = std::malloc(sizeof(Block) + size);
    ASSERT(memory != nullptr, "out of memory");
    auto* block = static_cast<Block*>(memory);
    std::construct_at(&block->holders, 1U);
    block->is_part = false;
    block->size = size;
    return block;
}

SharedBytes::SharedBytes(ByteView bytes) : SharedBytes(bytes, {}) {}

SharedBytes::SharedBytes(ByteView first, ByteView second)
    : block_(allocate(first.size() + second.size())) {
    if (!first.empty()) std::memcpy(block_->data(), first.data(), first.size());
    if (!second.empty()) std::memcpy(block_->data() + first.size(), second.data(), second.size());
}

SharedBytes SharedBytes::uninitialized(std::size_t size) {
    SharedBytes made;
    made.block_ = allocate(size);
    return made;
}

ByteView SharedBytes::view() const {
    if (block_ == nullptr) return {};
    if (block_->is_part) [[unlikely]]
        return {block_->part()->data, block_->size};
    return {block_->data(), block_->size};
}

std::byte* SharedBytes::writable() {
    ASSERT(block_ != nullptr && !block_->is_part, "only a buffer's own bytes are written");
    return block_->data();
}

bool SharedBytes::consists_of(ByteView bytes) const {
    if (block_ == nullptr) return false;
    const ByteView all = block_->is_part ? block_->part()->whole.view() : view();
    return std::less_equal()(all.data(), bytes.data()) &&
           std::less_equal()(bytes.data() + bytes.size(), all.data() + all.size()) &&
           bytes.size() >= all.size() - all.size() / 8;
}

SharedBytes SharedBytes::part(ByteView bytes) const {
    ASSERT(consists_of(bytes), "a part would keep much more memory than it shows");
    SharedBytes made = uninitialized(sizeof(Block::Part));
    made.block_->is_part = true;
    made.block_->size = bytes.size();
    std::construct_at(made.block_->part(),
                      Block::Part{block_->is_part ? block_->part()->whole : *this, bytes.data()});
    return made;
}

bool SharedBytes::sole_holder() const {
    return block_ != nullptr && block_->holders.load(std::memory_order_acquire) == 1;
}

void SharedBytes::hold() noexcept {
    if (block_ != nullptr) block_->holders.fetch_add(1, std::memory_order_relaxed);
}

void SharedBytes::release() noexcept {
    if (block_ == nullptr) return;
    if (block_->holders.fetch_sub(1, std::memory_order_acq_rel) == 1) {
        if (block_->is_part) std::destroy_at(block_->part());
        std::free(block_);
    }
    block_ = nullptr;
}

}  // namespace quorate
