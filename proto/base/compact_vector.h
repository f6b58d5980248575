// A vector of the size of one pointer, for objects that exist by the million: size and capacity
// stand in front of the elements, and an empty one has no allocation. Erasing gives memory back.
//
// Thread, owner: of the object that holds it. Errors: none. Any change invalidates all iterators.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <utility>

namespace quorate {

// Requires of T: moves without throwing. Requires: fewer than 2^31 elements.
template <typename T>
class CompactVector {
  public:
    CompactVector() = default;
    CompactVector(CompactVector&& other) noexcept : head_(std::exchange(other.head_, nullptr)) {}
    CompactVector& operator=(CompactVector&& other) noexcept {
        CompactVector taken(std::move(other));
        std::swap(head_, taken.head_);
        return *this;
    }
    CompactVector(const CompactVector&) = delete;
    CompactVector& operator=(const CompactVector&) = delete;
    ~CompactVector() { clear(); }

    [[nodiscard]] bool empty() const { return head_ == nullptr; }
    [[nodiscard]] std::size_t size() const { return empty() ? 0 : head_->size; }
    [[nodiscard]] T* begin() { return empty() ? nullptr : items(head_); }
    [[nodiscard]] T* end() { return empty() ? nullptr : items(head_) + head_->size; }
    [[nodiscard]] const T* begin() const { return empty() ? nullptr : items(head_); }
    [[nodiscard]] const T* end() const { return empty() ? nullptr : items(head_) + head_->size; }
    // Requires of these: the element exists.
    [[nodiscard]] T& operator[](std::size_t i) { return items(head_)[i]; }
    [[nodiscard]] const T& operator[](std::size_t i) const { return items(head_)[i]; }
    [[nodiscard]] const T& front() const { return (*this)[0]; }
    [[nodiscard]] const T& back() const { return (*this)[head_->size - 1]; }

    void push_back(T value) { insert(end(), std::move(value)); }
    T* insert(const T* before, T value) {
        if (empty()) {
            head_ = allocate(1);
            head_->size = 1;
            return std::construct_at(items(head_), std::move(value));
        }
        const std::ptrdiff_t index = before - items(head_);
        // 1, 3, 7, ...: with the head these fit the allocator's size classes.
        if (head_->size == head_->capacity) reallocate(head_->capacity * 2 + 1);
        T* const at = items(head_) + index;
        T* const last = items(head_) + head_->size;
        ++head_->size;
        if (at == last) return std::construct_at(at, std::move(value));
        std::construct_at(last, std::move(*(last - 1)));
        std::move_backward(at, last - 1, last);
        *at = std::move(value);
        return at;
    }
    void erase(const T* element) {
        T* const at = items(head_) + (element - items(head_));
        std::move(at + 1, items(head_) + head_->size, at);
        truncate(head_->size - 1);
    }
    // Requires: count <= size().
    void truncate(std::size_t count) {
        if (count == 0) return clear();
        std::destroy(items(head_) + count, items(head_) + head_->size);
        head_->size = static_cast<uint32_t>(count);
        if (head_->size <= head_->capacity / 4) reallocate(head_->capacity / 2);
    }
    void clear() {
        if (empty()) return;
        std::destroy_n(items(head_), head_->size);
        // style-exempt(delete): this is the container
        ::operator delete(std::exchange(head_, nullptr));
    }

  private:
    struct alignas(8) Head {
        uint32_t size;
        uint32_t capacity;
    };

    static T* items(Head* head) { return reinterpret_cast<T*>(head + 1); }
    static Head* allocate(uint32_t capacity) {
        static_assert(alignof(T) <= alignof(Head));
        void* const memory = ::operator new(sizeof(Head) + capacity * sizeof(T));
        return std::construct_at(static_cast<Head*>(memory), Head{0, capacity});
    }
    void reallocate(uint32_t capacity) {
        Head* const fresh = allocate(capacity);
        fresh->size = head_->size;
        std::uninitialized_move_n(items(head_), head_->size, items(fresh));
        clear();
        head_ = fresh;
    }

    Head* head_ = nullptr;  // null exactly when there is no element
};

}  // namespace quorate
