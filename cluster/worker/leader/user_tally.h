// How many sessions and retained messages each user has, for limits on each of them.
//
// Counted over the shards that have a replica on this node. Where a cluster has more nodes than
// replicas, that is a part: the whole is taken to be spread as evenly as the hashes spread it, so
// that small limits are rough there. Nobody in particular (no user) is not counted.
//
// Thread: any. Owner: the Cluster. Errors: none. Bounded by what there is to count.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string_view>
#include <unordered_map>

#include "cluster/topics/user_counts.h"

namespace quorate::cluster {

class UserTally final : public UserCounts {
  public:
    // `shards`: of the whole cluster.
    explicit UserTally(uint32_t shards) : shards_(shards) {}

    void changed(Of what, uint64_t user, int difference) override;
    void shards_changed(int difference) override { here_.fetch_add(difference); }

    [[nodiscard]] uint64_t sessions(std::string_view user) const;
    // `user`: mqtt::publishing_user.
    [[nodiscard]] uint64_t retained(uint32_t user) const { return count(Of::Retained, user); }

  private:
    // So that workers seldom wait for each other.
    struct Part {
        mutable std::mutex mutex;  // guards the other
        std::unordered_map<uint64_t, uint32_t> counts;
    };
    static constexpr std::size_t kParts = 16;
    using Parts = std::array<Part, kParts>;

    [[nodiscard]] uint64_t count(Of what, uint64_t user) const;

    const uint32_t shards_;
    std::atomic<int> here_{0};    // shards with a replica on this node
    std::array<Parts, 2> parts_;  // by what is counted
};

}  // namespace quorate::cluster
