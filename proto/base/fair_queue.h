// A queue in which keys take turns: first in, first out for each key, round robin between keys.
//
// Thread: its owner's. Errors: none. The owner bounds its size.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <unordered_map>
#include <utility>

namespace quorate {

template <typename Item>
class FairQueue {
  public:
    // `first`: it goes before the other items of its key.
    void push(uint64_t key, Item item, bool first = false) {
        std::list<Item>& line = lines_[key];
        if (line.empty()) turns_.push_back(key);
        line.insert(first ? line.begin() : line.end(), std::move(item));
        ++size_;
    }

    // `unwanted(item)` is called once for each item, and may move from one that it removes.
    template <typename Unwanted>
    void erase_if(const Unwanted& unwanted) {
        std::erase_if(turns_, [&](uint64_t key) {
            std::list<Item>& line = lines_.at(key);
            size_ -= line.remove_if(unwanted);
            return line.empty() && lines_.erase(key) > 0;
        });
    }

    // The oldest item of the next key for which `eligible(key)` holds. That key and those that were
    // passed over go to the back.
    template <typename Eligible>
    [[nodiscard]] std::optional<Item> pop_if(const Eligible& eligible) {
        for (std::size_t left = turns_.size(); left > 0; --left) {
            const uint64_t key = turns_.front();
            turns_.pop_front();
            if (eligible(key)) return take(key);
            turns_.push_back(key);
        }
        return std::nullopt;
    }
    [[nodiscard]] std::optional<Item> pop() {
        return pop_if([](uint64_t) { return true; });
    }

    // The oldest item of the key that has the most, if it has several and `stale(item)` holds.
    template <typename Stale>
    [[nodiscard]] std::optional<Item> evict_if(const Stale& stale) {
        const auto longest = std::ranges::max_element(
            lines_, {}, [](const auto& line) { return line.second.size(); });
        if (longest == lines_.end()) return std::nullopt;
        std::list<Item>& line = longest->second;
        if (line.size() < 2 || !stale(line.front())) return std::nullopt;
        Item item = std::move(line.front());
        line.pop_front();
        --size_;
        return item;
    }

    [[nodiscard]] bool empty() const { return size_ == 0; }
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] std::size_t count(uint64_t key) const {
        const auto line = lines_.find(key);
        return line == lines_.end() ? 0 : line->second.size();
    }

  private:
    Item take(uint64_t key) {
        const auto line = lines_.find(key);
        Item item = std::move(line->second.front());
        line->second.pop_front();
        --size_;
        if (line->second.empty()) {
            lines_.erase(line);
        } else {
            turns_.push_back(key);
        }
        return item;
    }

    std::unordered_map<uint64_t, std::list<Item>> lines_;  // none is empty
    std::deque<uint64_t> turns_;                           // each key of lines_ once
    std::size_t size_ = 0;
};

}  // namespace quorate
