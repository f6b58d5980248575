// Compares this node's disk with those of the other nodes.
//
//   Normal ──three times slower than a majority, for most of 2 s or in a write of 1 s──► Slow
//          ◄──as fast again for 10 s; each relapse doubles a probation─────────────────
//
// A node reports its write times only while they are noticeable, so silence means a fast disk and a
// healthy cluster sends nothing. While any disk is in question, idle nodes measure theirs with
// empty writes.
//
// Thread: any; time is an argument. Owner: ClusterNodes. Errors: none. Bounded: one report a node.
#pragma once

#include <array>
#include <chrono>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <string_view>

#include "cluster/control/fitness.h"
#include "storage/log_writer.h"

namespace quorate::cluster {

struct DiskVerdict {
    DiskSpeed speed = DiskSpeed::Normal;
    std::chrono::nanoseconds own{};     // the recent time of a write on this node
    std::chrono::nanoseconds others{};  // the majority's time; 0 if too fast to be reported
    bool on_probation = false;          // The disk has been slow repeatedly of late.
};

class DiskJudge {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr uint8_t kReportItem = 9;  // a report's first byte; microseconds (u32) follow

    struct Step {
        std::string report;  // Send this to all peers, unless it is empty.
        bool probe = false;  // an empty write is due
    };
    // Call this every 100 ms. `peers` are the nodes that this node hears from.
    [[nodiscard]] Step tick(Time now, const storage::DiskPace& pace, std::span<const NodeId> peers);
    // Takes an item from another node. Returns false if it is not a report.
    [[nodiscard]] bool heard(Time now, NodeId from, std::string_view item);
    [[nodiscard]] DiskVerdict verdict() const;

  private:
    static constexpr std::size_t kTicks = 20;
    struct Report {
        Time delay{};
        Time at{};
    };

    [[nodiscard]] Time median_of_last(std::size_t ticks) const;
    [[nodiscard]] Time delay_of_majority(std::span<const NodeId> peers) const;
    void judge(Time now, const storage::DiskPace& pace, bool outlier);

    mutable std::mutex mutex_;  // guards the rest
    std::map<NodeId, Report> reports_;
    std::array<Time, kTicks> delays_{};  // Both arrays have the newest tick first.
    std::array<bool, kTicks> outliers_{};
    uint64_t ticks_ = 0;
    uint64_t stalled_write_ = UINT64_MAX;
    Time slow_until_{};
    Time hold_{};
    DiskVerdict verdict_;
};

}  // namespace quorate::cluster
