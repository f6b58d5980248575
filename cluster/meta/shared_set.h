// `SharedSet`: a set sorted by a text key, whose copies share all that neither has changed. It is a
// copy-on-write B+ tree: a copy is free, a change copies one path, and two versions are compared by
// the nodes that they do not share. So everything that follows `meta` costs by the change.
//
// `kKey` gives the key of a T. `Held` may be a shared pointer to it, for a T that is in several
// sets. Empty nodes go, and small ones are not merged.
//
// Pure. Thread: any. A copy may be changed while other threads read the original, if the changing
// thread keeps that alive meanwhile. Errors: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::cluster {

template <typename T, auto kKey, typename Held = T>
class SharedSet {
    struct Node;
    // style-exempt(shared_ptr): sets on many threads share the nodes.
    using Link = std::shared_ptr<Node>;
    using Nodes = std::vector<const Node*>;

  public:
    class Iterator {
      public:
        using value_type = T;
        using difference_type = std::ptrdiff_t;

        const T& operator*() const { return value(leaf_->items[at_]); }
        const T* operator->() const { return &**this; }
        Iterator& operator++() {
            if (at_ + 1 == leaf_->items.size()) return *this = seek(root_, key(**this), true);
            ++at_;
            return *this;
        }
        Iterator operator++(int) {
            const Iterator before = *this;
            ++*this;
            return before;
        }
        bool operator==(const Iterator&) const = default;

      private:
        friend SharedSet;
        const Node* root_ = nullptr;
        const Node* leaf_ = nullptr;
        std::size_t at_ = 0;
    };

    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] bool empty() const { return size_ == 0; }
    [[nodiscard]] Iterator begin() const { return seek(root_.get(), {}, false); }
    [[nodiscard]] Iterator end() const { return {}; }
    // The items from this key on, and those after it.
    [[nodiscard]] auto from(std::string_view name) const {
        return std::ranges::subrange(seek(root_.get(), name, false), end());
    }
    [[nodiscard]] auto after(std::string_view name) const {
        return std::ranges::subrange(seek(root_.get(), name, true), end());
    }
    // The items whose keys begin with `prefix`, which ends with an ASCII character, and whose rest
    // is not below `start`.
    [[nodiscard]] auto below(std::string_view prefix, std::string_view start = {}) const {
        std::string beyond(prefix);
        ++beyond.back();
        const Iterator last = seek(root_.get(), beyond, false);
        return std::ranges::subrange(seek(root_.get(), std::string(prefix).append(start), false),
                                     last);
    }
    // Returns null if there is none.
    [[nodiscard]] const T* find(std::string_view name) const {
        const Node* node = root_.get();
        if (node == nullptr) return nullptr;
        while (!node->children.empty())
            node = node->children[node->child_for(name)].get();
        const auto found = std::ranges::lower_bound(node->items, name, {}, held_key);
        return found != node->items.end() && held_key(*found) == name ? &value(*found) : nullptr;
    }
    // These two require !empty(). pick() returns an arbitrary item, chosen by `hash`.
    [[nodiscard]] const T& pick(uint64_t hash) const {
        const Node* node = root_.get();
        while (!node->children.empty()) {
            const std::size_t count = node->children.size();
            node = node->children[hash % count].get();
            hash /= count;
        }
        return value(node->items[hash % node->items.size()]);
    }
    [[nodiscard]] const T& back() const {
        const Node* node = root_.get();
        while (!node->children.empty())
            node = node->children.back().get();
        return value(node->items.back());
    }

    // Adds the item, or replaces the one with its key.
    void put(Held item) {
        if (root_ == nullptr) root_ = link({});
        if (Link upper = put_below(root_, item)) root_ = link({{}, {}, {root_, std::move(upper)}});
    }
    void erase(std::string_view name) {
        if (find(name) == nullptr) return;
        --size_;
        if (erase_below(root_, name)) root_ = nullptr;
        while (root_ != nullptr && root_->children.size() == 1)
            root_ = Link(root_->children.front());
    }

    // Calls `visit(was, is)`, in order, for each item that differs from `before`. Either is null if
    // that set lacks the key. Returns how many nodes and items it had to look at.
    std::size_t changes_since(const SharedSet& before,
                              const std::function<void(const T*, const T*)>& visit) const {
        Nodes theirs(before.empty() ? 0 : 1, before.root_.get());
        Nodes ours(empty() ? 0 : 1, root_.get());
        std::size_t looked = 0;
        for (;;) {
            looked += theirs.size() + ours.size();
            drop_shared(theirs, ours);
            const std::size_t level = std::max(height(theirs), height(ours));
            if (level == 0) break;
            if (height(theirs) == level) theirs = children_of(theirs);
            if (height(ours) == level) ours = children_of(ours);
        }
        const std::vector<const T*> old_items = items_of(theirs);
        const std::vector<const T*> new_items = items_of(ours);
        auto was = old_items.begin();
        for (const T* const is : new_items) {
            while (was != old_items.end() && key(**was) < key(*is))
                visit(*was++, nullptr);
            const T* const same =
                was != old_items.end() && key(**was) == key(*is) ? *was++ : nullptr;
            if (same == nullptr || (same != is && *same != *is)) visit(same, is);
        }
        while (was != old_items.end())
            visit(*was++, nullptr);
        return looked + old_items.size() + new_items.size();
    }

  private:
    static constexpr std::size_t kNodeMax = 64;

    // It has items or children, and is never empty.
    struct Node {
        std::string low;  // No key is below it, unless this is its parent's first child.
        std::vector<Held> items{};
        std::vector<Link> children{};

        [[nodiscard]] std::size_t child_for(std::string_view name) const {
            const auto next = std::partition_point(
                children.begin() + 1, children.end(),
                [name](const Link& each) { return std::string_view(each->low) <= name; });
            return static_cast<std::size_t>(next - children.begin()) - 1;
        }
    };

    static const T& value(const Held& item) {
        if constexpr (std::is_same_v<Held, T>) {
            return item;
        } else {
            return *item;
        }
    }
    static std::string_view key(const T& item) { return std::invoke(kKey, item); }
    static std::string_view held_key(const Held& item) { return key(value(item)); }
    // style-exempt(shared_ptr): see Link.
    static Link link(Node node) { return std::make_shared<Node>(std::move(node)); }
    // The original still holds its nodes, so one with a single owner was made for this copy.
    static Node& owned(Link& node) {
        if (node.use_count() > 1) node = link(*node);
        return *node;
    }

    static Iterator seek(const Node* root, std::string_view name, bool skips) {
        if (root == nullptr) return {};
        const Node* node = root;
        const Node* next = nullptr;
        while (!node->children.empty()) {
            const std::size_t at = node->child_for(name);
            if (at + 1 < node->children.size()) next = node->children[at + 1].get();
            node = node->children[at].get();
        }
        const auto found = skips ? std::ranges::upper_bound(node->items, name, {}, held_key)
                                 : std::ranges::lower_bound(node->items, name, {}, held_key);
        Iterator out;
        if (found != node->items.end()) {
            out.at_ = static_cast<std::size_t>(found - node->items.begin());
        } else if (next != nullptr) {
            for (node = next; !node->children.empty();)
                node = node->children.front().get();
        } else {
            return out;
        }
        out.root_ = root;
        out.leaf_ = node;
        return out;
    }

    template <typename Part>
    static std::vector<Part> take_upper_half(std::vector<Part>& parts) {
        const auto half = parts.begin() + kNodeMax / 2;
        std::vector<Part> upper(std::make_move_iterator(half),
                                std::make_move_iterator(parts.end()));
        parts.erase(half, parts.end());
        parts.shrink_to_fit();
        return upper;
    }

    // Returns the node's new neighbour if it was split.
    // NOLINTNEXTLINE(misc-no-recursion): as deep as the tree
    Link put_below(Link& slot, Held& item) {
        Node& node = owned(slot);
        if (!node.children.empty()) {
            const std::size_t at = node.child_for(held_key(item));
            Link upper = put_below(node.children[at], item);
            if (upper == nullptr) return nullptr;
            node.children.insert(node.children.begin() + static_cast<std::ptrdiff_t>(at) + 1,
                                 std::move(upper));
            if (node.children.size() < kNodeMax) return nullptr;
            return link({node.children[kNodeMax / 2]->low, {}, take_upper_half(node.children)});
        }
        const auto at = std::ranges::lower_bound(node.items, held_key(item), {}, held_key);
        if (at != node.items.end() && held_key(*at) == held_key(item)) {
            *at = std::move(item);
            return nullptr;
        }
        node.items.insert(at, std::move(item));
        ++size_;
        if (node.items.size() < kNodeMax) return nullptr;
        return link({std::string(held_key(node.items[kNodeMax / 2])), take_upper_half(node.items)});
    }

    // Returns true if the node is empty now. Requires: it has the key.
    // NOLINTNEXTLINE(misc-no-recursion): as deep as the tree
    static bool erase_below(Link& slot, std::string_view name) {
        Node& node = owned(slot);
        if (node.children.empty()) {
            node.items.erase(std::ranges::lower_bound(node.items, name, {}, held_key));
            return node.items.empty();
        }
        const auto at = node.children.begin() + static_cast<std::ptrdiff_t>(node.child_for(name));
        if (erase_below(*at, name)) node.children.erase(at);
        return node.children.empty();
    }

    // The nodes of one list all have the same height.
    static std::size_t height(const Nodes& nodes) {
        std::size_t levels = 0;
        for (const Node* node = nodes.empty() ? nullptr : nodes.front();
             node != nullptr && !node->children.empty(); node = node->children.front().get())
            ++levels;
        return levels;
    }
    static void drop_shared(Nodes& one, Nodes& other) {
        const auto drop = [](Nodes& nodes, Nodes known) {
            std::ranges::sort(known);
            std::erase_if(
                nodes, [&](const Node* node) { return std::ranges::binary_search(known, node); });
        };
        Nodes whole = one;
        drop(one, other);
        drop(other, std::move(whole));
    }
    static Nodes children_of(const Nodes& nodes) {
        Nodes out;
        for (const Node* const node : nodes) {
            for (const Link& child : node->children)
                out.push_back(child.get());
        }
        return out;
    }
    static std::vector<const T*> items_of(const Nodes& leaves) {
        std::vector<const T*> out;
        for (const Node* const leaf : leaves) {
            for (const Held& item : leaf->items)
                out.push_back(&value(item));
        }
        return out;
    }

    Link root_;  // null: it is empty
    std::size_t size_ = 0;
};

}  // namespace quorate::cluster
