// Provides the only way for a shard or its leader to drop an acknowledged message, so that every
// drop has a reason that the metrics list, and is counted and logged. Refusals are counted apart.
//
// Pure. Thread: any; a value. Errors: none. Spec: G1, M14.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/sessions/ending.h"
#include "cluster/shard/actions.h"
#include "proto/base/metrics.h"

namespace quorate::cluster {

class DropCounts {
  public:
    static constexpr std::size_t kReasons = LabelInfo<DropReason>::values.size();
    static constexpr std::size_t kRefusals = LabelInfo<RefusalReason>::values.size();

    // Counts the drop and adds it to `log`, which the QueueSupervisor reports.
    Ending drop(DropReason reason, LimitAction what, std::vector<LimitAction>& log) {
        const Ending dropped(static_cast<uint8_t>(reason));
        if (what.count == 0) return dropped;
        counts_[static_cast<std::size_t>(reason)] += what.count;
        total_ += what.count;
        what.reason = LabelInfo<DropReason>::values[static_cast<std::size_t>(reason)];
        note(std::move(what), log);
        return dropped;
    }
    // The same for a message that was never acknowledged. Its publisher is told, so it is no loss.
    void refuse(RefusalReason reason, LimitAction what, std::vector<LimitAction>& log) {
        refused_[static_cast<std::size_t>(reason)] += what.count;
        what.kind = LimitAction::Kind::Refused;
        note(std::move(what), log);
    }

    [[nodiscard]] uint64_t operator[](DropReason reason) const {
        return counts_[static_cast<std::size_t>(reason)];
    }
    [[nodiscard]] uint64_t operator[](RefusalReason reason) const {
        return refused_[static_cast<std::size_t>(reason)];
    }
    [[nodiscard]] uint64_t total() const { return total_; }

    // Adds what `part` has counted since its earlier copy `since`.
    void add(const DropCounts& part, const DropCounts& since) {
        for (std::size_t at = 0; at < kReasons; ++at)
            counts_[at] += part.counts_[at] - since.counts_[at];
        for (std::size_t at = 0; at < kRefusals; ++at)
            refused_[at] += part.refused_[at] - since.refused_[at];
        total_ += part.total_ - since.total_;
    }

  private:
    static void note(LimitAction what, std::vector<LimitAction>& log) {
        if (!log.empty() && log.back().same_cause(what)) {
            log.back().count += what.count;
        } else {
            log.push_back(std::move(what));
        }
    }

    std::array<uint64_t, kReasons> counts_{};
    std::array<uint64_t, kRefusals> refused_{};
    uint64_t total_ = 0;
};

// Describes a drop that no limit caused. `owner` names the client, group or shard of the messages.
[[nodiscard]] inline LimitAction discarded(std::string_view owner, uint64_t count = 1) {
    return {LimitAction::Kind::Discarded, {}, {}, std::string(owner), static_cast<uint32_t>(count)};
}

[[nodiscard]] inline std::string owner_name(ShardId shard) {
    return "shard-" + std::to_string(shard.value());
}

// Collects what a leader has dropped outside the state machine.
struct LeaderDrops {
    DropCounts counts;
    std::vector<LimitAction> unlogged;

    Ending drop(DropReason reason, LimitAction what) {
        return counts.drop(reason, std::move(what), unlogged);
    }
    void refuse(RefusalReason reason, LimitAction what) {
        counts.refuse(reason, std::move(what), unlogged);
    }
};

}  // namespace quorate::cluster
