#include "proto/mqtt/prefix_index.h"

#include <algorithm>
#include <set>

#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/topic.h"

namespace quorate::mqtt {
namespace {

constexpr uint32_t kPathBits = 39;
constexpr uint32_t kPathLevelBits = 13;
constexpr uint64_t kPathMask = (uint64_t{1} << kPathBits) - 1;

// The path of a name, and the first one that lies under it no more.
std::pair<uint64_t, uint64_t> paths_under(std::string_view name) {
    uint64_t path = 0;
    uint32_t free_bits = kPathBits;
    for (Levels level(name); !level.done() && free_bits > 0; level.next()) {
        free_bits -= kPathLevelBits;
        path |= (hash64(*level) >> (64 - kPathLevelBits)) << free_bits;
    }
    return {path, path + (uint64_t{1} << free_bits)};
}

}  // namespace

void PrefixIndex::change(std::string_view name, uint64_t id, bool added) {
    const auto at = entries_.insert({paths_under(name).first & kPathMask, 0, id}).first;
    if (added) {
        ++at->names;
        return;
    }
    ASSERT(at->names != 0, "a name leaves the index that was never in it");
    if (--at->names == 0) entries_.erase(at);
}

void PrefixIndex::change_filter(std::string_view whole_filter, uint64_t id, bool added) {
    const auto parsed = whole_filter.starts_with('$') ? parse_filter(whole_filter) : std::nullopt;
    if (!parsed) return change(whole_filter, id, added);
    change(parsed->filter, id, added);
    if (const std::string_view tenant = tenant_of_share_name(parsed->share_name); !tenant.empty())
        change(tenant_root(tenant), id, added);
}

std::vector<uint64_t> PrefixIndex::find(std::span<const std::string> prefixes, uint64_t after,
                                        std::size_t max) const {
    std::set<uint64_t> found;
    for (const std::string_view prefix : prefixes) {
        const auto [first, end] = paths_under(prefix.substr(0, prefix.size() - 1));
        auto at = entries_.upper_bound({first, after});
        while (at != entries_.end() && at->path < end) {
            const uint64_t path = at->path;
            if (at->id <= after) {
                at = entries_.upper_bound({path, after});
            } else if (found.size() == max && at->id >= *found.rbegin()) {
                at = entries_.upper_bound({path + 1, after});
            } else {
                found.insert((at++)->id);
                if (found.size() > max) found.erase(*found.rbegin());
            }
        }
    }
    return {found.begin(), found.end()};
}

bool PrefixIndex::operator==(const PrefixIndex& other) const {
    return std::equal(entries_.begin(), entries_.end(), other.entries_.begin(),
                      other.entries_.end());
}

}  // namespace quorate::mqtt
