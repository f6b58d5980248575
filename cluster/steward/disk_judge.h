// Compares this node's disk with those of the other nodes.
//
//   Normal ──three times slower than a majority, for most of 2 s or in a write of 1 s──► Slow
//          ◄──as fast again for 10 s; each relapse doubles a probation─────────────────
//
// A node reports its write times only while they are noticeable, so silence means a fast disk and a
// healthy cluster sends nothing. While any disk is in question, idle nodes measure theirs with
// empty writes.
//
// Thread: any; time is an argument. Owner: ClusterNodes. Errors: none. Bounded by the nodes.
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
    std::chrono::nanoseconds own{};     // of a write, lately
    std::chrono::nanoseconds others{};  // 0: too fast to be reported
    bool on_probation = false;          // Normal, but slow too often lately
};

class DiskJudge {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr uint8_t kReportItem = 9;  // the first byte; microseconds (u32) follow

    struct Step {
        std::string report;  // for all peers; empty: none
        bool probe = false;  // an empty write is due
    };
    // Every 100 ms. `peers`: the nodes that it hears. Below Feature::SelfRepair they do not report.
    [[nodiscard]] Step tick(Time now, const storage::DiskPace& pace, std::span<const NodeId> peers,
                            bool peers_report);
    // False: the item is no report.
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
    std::array<Time, kTicks> delays_{};  // both: the newest first
    std::array<bool, kTicks> outliers_{};
    uint64_t ticks_ = 0;
    uint64_t stalled_write_ = UINT64_MAX;
    Time slow_until_{};
    Time hold_{};
    DiskVerdict verdict_;
};

}  // namespace quorate::cluster
