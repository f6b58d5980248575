// Ordered containers without an allocation per element: a B+ tree of at most two levels.
//
// Up to 127 elements stand in one sorted vector. More stand in a list of such blocks, so that an
// insertion or removal moves one block's elements, and the list only when a block splits or
// empties.
//
// Thread, owner: of the object that holds it. Errors: none. Unlike std::map, any insertion or
// removal invalidates all iterators and references.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <memory>
#include <span>
#include <type_traits>
#include <utility>
#include <vector>

#include "proto/base/assert.h"
#include "proto/base/compact_vector.h"

namespace quorate {

// `KeyOf{}(element)` is the element's key, by value. Keys are distinct and do not change.
template <typename T, typename KeyOf>
class SortedBlocks {
  public:
    using Key = std::invoke_result_t<KeyOf, const T&>;
    using Block = CompactVector<T>;

    template <typename Element>
    class Iterator {
      public:
        using iterator_category = std::forward_iterator_tag;
        using value_type = T;
        using difference_type = std::ptrdiff_t;
        using pointer = Element*;
        using reference = Element&;

        Iterator() = default;
        Element& operator*() const { return const_cast<Element&>((*block_)[index_]); }
        Element* operator->() const { return &**this; }
        Iterator& operator++() {
            if (++index_ == block_->size()) *this = Iterator(block_ + 1, 0);
            return *this;
        }
        Iterator operator++(int) {
            const Iterator before = *this;
            ++*this;
            return before;
        }
        bool operator==(const Iterator&) const = default;

      private:
        friend SortedBlocks;
        Iterator(const Block* block, std::size_t index) : block_(block), index_(index) {}

        const Block* block_ = nullptr;
        std::size_t index_ = 0;
    };
    using iterator = Iterator<T>;
    using const_iterator = Iterator<const T>;

    [[nodiscard]] bool empty() const { return !many_ && single_.empty(); }
    [[nodiscard]] std::size_t size() const { return many_ ? many_->size : single_.size(); }
    // In order; none is empty.
    [[nodiscard]] std::span<const Block> blocks() const {
        if (many_) return many_->blocks;
        return {&single_, single_.empty() ? 0U : 1U};
    }

    [[nodiscard]] const_iterator begin() const { return {blocks().data(), 0}; }
    [[nodiscard]] const_iterator end() const { return {blocks().data() + blocks().size(), 0}; }
    [[nodiscard]] const_iterator lower_bound(const Key& key) const {
        return partition_point([&key](const T& element) { return KeyOf{}(element) < key; });
    }
    [[nodiscard]] const_iterator upper_bound(const Key& key) const {
        return partition_point([&key](const T& element) { return !(key < KeyOf{}(element)); });
    }
    [[nodiscard]] const_iterator find(const Key& key) const {
        const const_iterator at = lower_bound(key);
        return at != end() && KeyOf{}(*at) == key ? at : end();
    }
    [[nodiscard]] bool contains(const Key& key) const { return find(key) != end(); }

    [[nodiscard]] iterator begin() { return writable(std::as_const(*this).begin()); }
    [[nodiscard]] iterator end() { return writable(std::as_const(*this).end()); }
    [[nodiscard]] iterator lower_bound(const Key& key) {
        return writable(std::as_const(*this).lower_bound(key));
    }
    [[nodiscard]] iterator upper_bound(const Key& key) {
        return writable(std::as_const(*this).upper_bound(key));
    }
    [[nodiscard]] iterator find(const Key& key) { return writable(std::as_const(*this).find(key)); }

    // The element with the value's key, and whether it is new. One that was there stays as it is.
    std::pair<iterator, bool> insert(T value) {
        const iterator at = lower_bound(KeyOf{}(value));
        if (at != end() && KeyOf{}(*at) == KeyOf{}(value)) return {at, false};
        const auto [block, index] = make_room(at);
        block->insert(block->begin() + index, std::move(value));
        if (many_) ++many_->size;
        return {iterator(block, index), true};
    }
    // Requires: at != end().
    void erase(iterator at) {
        auto* const block = const_cast<Block*>(at.block_);
        block->erase(&*at);
        if (!many_) return;
        --many_->size;
        if (!block->empty()) return;
        std::vector<Block>& list = many_->blocks;
        list.erase(list.begin() + (block - list.data()));
        if (list.size() > 1) return;
        single_ = std::move(list.front());
        many_.reset();
    }
    // False: there is no such element.
    bool erase(const Key& key) {
        const iterator at = find(key);
        if (at == end()) return false;
        erase(at);
        return true;
    }
    template <typename Predicate>
    void erase_if(const Predicate& unwanted) {
        SortedBlocks kept;
        for (T& element : *this) {
            if (!unwanted(std::as_const(element))) kept.insert(std::move(element));
        }
        *this = std::move(kept);
    }

  private:
    static constexpr std::size_t kBlockMax = 127;

    struct Many {
        std::vector<Block> blocks;  // at least two
        std::size_t size = 0;
    };

    static iterator writable(const_iterator at) { return {at.block_, at.index_}; }

    template <typename Before>
    [[nodiscard]] const_iterator partition_point(const Before& before) const {
        const std::span<const Block> list = blocks();
        // Keys that rise are the common case.
        if (list.empty() || before(list.back().back())) return end();
        const Block& block = *std::partition_point(
            list.begin(), list.end() - 1, [&](const Block& each) { return before(each.back()); });
        const T* const at = std::partition_point(block.begin(), block.end(), before);
        return {&block, static_cast<std::size_t>(at - block.begin())};
    }

    // A block that is not full, and the place in it, for an element that goes before `at`.
    std::pair<Block*, std::size_t> make_room(iterator at) {
        if (empty()) return {&single_, 0};
        const bool appends = at == end();
        auto* block = const_cast<Block*>(appends ? at.block_ - 1 : at.block_);
        const std::size_t index = appends ? block->size() : at.index_;
        if (block->size() < kBlockMax) return {block, index};
        if (!many_) {
            many_ = std::make_unique<Many>();
            many_->size = kBlockMax;
            block = &many_->blocks.emplace_back(std::move(single_));
        }
        // Appending leaves full blocks behind.
        const std::size_t stay = appends ? kBlockMax : kBlockMax / 2;
        Block upper;
        for (std::size_t i = stay; i < kBlockMax; ++i)
            upper.push_back(std::move((*block)[i]));
        block->truncate(stay);
        std::vector<Block>& list = many_->blocks;
        block = &*list.insert(list.begin() + (block - list.data()) + 1, std::move(upper));
        if (index < stay) return {block - 1, index};
        return {block, index - stay};
    }

    Block single_;  // empty while there are many
    std::unique_ptr<Many> many_;
};

template <typename Key>
struct FirstAsKey {
    template <typename Pair>
    Key operator()(const Pair& pair) const {
        return pair.first;
    }
};

// The part of std::map that is in use. Keys are kept as `Stored` and compared as `Key`.
template <typename Stored, typename Value, typename Key = Stored>
class SortedMap : public SortedBlocks<std::pair<Stored, Value>, FirstAsKey<Key>> {
  public:
    template <typename From>
    auto emplace(const Key& key, From&& value) {
        return this->insert({Stored(key), Value(std::forward<From>(value))});
    }
    void insert_or_assign(const Key& key, Value value) { (*this)[key] = std::move(value); }
    Value& operator[](const Key& key) { return emplace(key, Value()).first->second; }
    // Requires: contains(key).
    [[nodiscard]] const Value& at(const Key& key) const {
        const auto found = this->find(key);
        ASSERT(found != this->end(), "no such key");
        return found->second;
    }
};

}  // namespace quorate
