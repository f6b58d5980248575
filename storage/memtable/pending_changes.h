// The net effect of a sequence of state changes: the last value of each key, and what to remove.
//
// A key that was put as new and is removed again leaves nothing behind. A range that names its keys
// becomes removals of single keys when few of them can be in the database: after each range
// deletion, RocksDB's next read sorts all those of the memtable again.
//
// Thread: one at a time. Owner: WriteBackBuffer. Errors: none.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "storage/state_store.h"

namespace quorate::storage {

enum class Lookup : uint8_t { Found, Removed, Unknown };

class PendingChanges {
  public:
    // Up to so many keys of a range are removed one by one.
    static constexpr uint64_t kSingleRemovalsMax = 64;

    // Requires of a range: an upper bound.
    void apply(const StateChange& change);
    void clear();

    // Sets `value` only when found. Unknown: the database has the answer.
    [[nodiscard]] Lookup find(std::string_view key, std::string& value) const;
    // Whether a key in [from, to) is affected; an empty `to` means: to the end.
    [[nodiscard]] bool overlaps(std::string_view from, std::string_view to) const;
    // The ranges, then the keys in order. The views die with the next change.
    [[nodiscard]] std::vector<StateChange> list() const;

    // Keys and ranges.
    [[nodiscard]] std::size_t size() const { return records_.size() + ranges_.size(); }
    // The keys among them that were put as new.
    [[nodiscard]] std::size_t new_keys() const { return new_keys_; }
    // The keys among them that are to be removed.
    [[nodiscard]] std::size_t tombstones() const { return tombstones_; }
    // New keys that were removed again, since clear().
    [[nodiscard]] std::size_t cancelled() const { return cancelled_; }
    // Of memory, with an estimate for the containers.
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

  private:
    // A key's first bytes as big-endian words, padded with zeros. It decides most comparisons
    // without a look at memory outside the tree's nodes.
    using Head = std::array<uint64_t, 4>;
    struct SearchKey {
        explicit SearchKey(std::string_view text);
        [[nodiscard]] std::string_view key() const { return whole; }

        Head head{};
        std::string_view whole;
    };
    struct Record {
        Head head{};
        mutable std::string bytes;  // the key, which never changes, then the value
        uint32_t key_size = 0;
        mutable bool removed = false;
        bool is_new = false;  // so removing it needs no tombstone

        [[nodiscard]] std::string_view key() const { return {bytes.data(), key_size}; }
        [[nodiscard]] std::string_view value() const {
            return std::string_view(bytes).substr(key_size);
        }
    };
    struct ByKey {
        using is_transparent = void;
        template <typename A, typename B>
        bool operator()(const A& a, const B& b) const {
            for (std::size_t i = 0; i < a.head.size(); ++i) {
                if (a.head[i] != b.head[i]) return a.head[i] < b.head[i];
            }
            return a.key() < b.key();
        }
    };
    using Records = std::set<Record, ByKey>;

    void change_key(const StateChange& change);
    Records::iterator erase(Records::iterator at);
    // False, and nothing is changed, when too many of its keys may be in the database.
    [[nodiscard]] bool remove_singly(const StateChange& range);
    void remove_range(std::string_view from, std::string_view to);

    Records records_;                                         // newer than any range around them
    std::map<std::string, std::string, std::less<>> ranges_;  // from -> to; they do not touch
    std::size_t new_keys_ = 0;
    std::size_t tombstones_ = 0;
    std::size_t cancelled_ = 0;
    std::size_t bytes_ = 0;
};

}  // namespace quorate::storage
