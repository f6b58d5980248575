// `PrefixIndex`: finds who has a filter or a name under a prefix, without a look at the others.
//
// It keeps a hash of the first three levels and no text, which takes 16 bytes. So it also finds a
// few that have no such name, and all whose first three levels are those of a longer prefix. The
// caller looks at each.
//
// Pure. Thread: its owner's. Errors: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/sorted_blocks.h"

namespace quorate::mqtt {

class PrefixIndex {
  public:
    // Requires: `id` is above 0, and only what was added is taken out.
    void change(std::string_view name, uint64_t id, bool added);
    // A shared subscription lies under its filter, and under the root of its group's tenant.
    void change_filter(std::string_view whole_filter, uint64_t id, bool added);

    // Returns the lowest `max` IDs above `after`, in order. Each prefix ends with a slash, and
    // covers the name without that slash too. Requires: `max` is above 0.
    [[nodiscard]] std::vector<uint64_t> find(std::span<const std::string> prefixes, uint64_t after,
                                             std::size_t max) const;
    [[nodiscard]] bool operator==(const PrefixIndex& other) const;

  private:
    struct Entry {
        uint64_t path : 40 = 0;
        uint64_t names : 24 = 0;
        uint64_t id = 0;
        bool operator==(const Entry&) const = default;
    };
    struct KeyOf {
        std::pair<uint64_t, uint64_t> operator()(const Entry& entry) const {
            return {uint64_t{entry.path}, entry.id};
        }
    };

    SortedBlocks<Entry, KeyOf> entries_;
};

}  // namespace quorate::mqtt
