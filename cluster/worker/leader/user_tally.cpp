#include "cluster/worker/leader/user_tally.h"

#include <algorithm>

#include "proto/base/assert.h"
#include "proto/base/hash.h"

namespace quorate::cluster {

void UserTally::changed(Of what, uint64_t user, int difference) {
    if (user == 0) return;
    Part& part = parts_[static_cast<std::size_t>(what)][user % kParts];
    const std::lock_guard lock(part.mutex);
    const auto at = part.counts.try_emplace(user, 0).first;
    ASSERT(difference >= 0 || at->second >= static_cast<uint32_t>(-difference),
           "a user has less than nothing");
    at->second += static_cast<uint32_t>(difference);
    if (at->second == 0) part.counts.erase(at);
}

uint64_t UserTally::sessions(std::string_view user) const {
    return user.empty() ? 0 : count(Of::Sessions, hash64(user));
}

uint64_t UserTally::count(Of what, uint64_t user) const {
    const Part& part = parts_[static_cast<std::size_t>(what)][user % kParts];
    uint64_t here = 0;
    {
        const std::lock_guard lock(part.mutex);
        const auto found = part.counts.find(user);
        if (found != part.counts.end()) here = found->second;
    }
    const auto shards = static_cast<uint64_t>(std::max(here_.load(), 1));
    return here * std::max<uint64_t>(shards_, shards) / shards;
}

}  // namespace quorate::cluster
