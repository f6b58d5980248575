// From a suspicion of damage to its repair.
//
//   a read or compaction fails ─► scan ─► damage ─► the node leads nothing ─► the others are whole:
//   it closes its stores ─► repair_data_directory() ─► replicas are rebuilt ─► damaged/ is deleted
//
// Thread: main; `scrubber` and `awaits_repair` from any. Owner: the Cluster, while its stores are
// open.
#pragma once

#include <atomic>
#include <chrono>
#include <optional>

#include "cluster/runtime/cluster.h"
#include "storage/damage/scrubber.h"

namespace quorate::cluster {

// Whether its groups have three replicas or more, as far as that shows without its stores.
[[nodiscard]] bool others_can_rebuild(const ClusterOptions& options);
// Errors: as storage::repair_stores.
[[nodiscard]] Status repair_data_directory(const ClusterOptions& options, const Log& log);

class DamageWatch {
  public:
    // Options and host outlive it.
    DamageWatch(const ClusterOptions& options, GroupHost& host, const Log& log);

    // After the groups were loaded: whether that met damage which a repair can remove.
    [[nodiscard]] bool found_at_start();
    // About once a second. True: the stores are to be closed and repaired now.
    [[nodiscard]] bool repair_due(const std::function<ClusterSummary()>& summary,
                                  std::chrono::nanoseconds now);
    [[nodiscard]] storage::Scrubber& scrubber() { return scrubber_; }
    [[nodiscard]] bool awaits_repair() const { return awaits_repair_.load(); }

  private:
    [[nodiscard]] uint64_t failed_reads() const;
    void delete_copies(const ClusterSummary& summary);

    const ClusterOptions& options_;
    GroupHost& host_;
    const Log log_;
    bool has_copies_;
    bool all_sound_ = false;
    uint64_t explained_reads_ = 0;  // failures for which a scan has begun
    uint64_t blocked_compactions_ = 0;
    std::optional<std::chrono::nanoseconds> scanned_at_;  // because of one
    std::optional<std::chrono::nanoseconds> blocked_at_;  // a compaction, last
    std::optional<std::chrono::nanoseconds> urgent_since_;
    std::optional<std::chrono::nanoseconds> whole_since_;  // the cluster, with damage here
    std::atomic<bool> awaits_repair_{false};
    storage::Scrubber scrubber_;
};

}  // namespace quorate::cluster
