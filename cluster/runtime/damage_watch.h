// From a suspicion of damage to its repair.
//
//   a read or compaction fails ─► scan ─► damage ─► the node leads nothing ─► RepairGrants: it
//   closes its stores ─► repair_data_directory() ─► replicas are rebuilt ─► damaged/ is deleted
//
// Thread: main; `scrubber`, `grants` and `awaits_repair` from any. Owner: the Cluster, while its
// stores are open.
#pragma once

#include <atomic>
#include <chrono>
#include <optional>

#include "cluster/runtime/repair_grants.h"
#include "storage/damage/scrubber.h"

namespace quorate::cluster {

class DamageWatch {
  public:
    // Options, host and nodes outlive it.
    DamageWatch(const ClusterOptions& options, GroupHost& host, Membership& nodes,
                std::function<ClusterSurvey()> survey, const Log& log);

    // After the groups were loaded: whether that met damage which a repair can remove.
    [[nodiscard]] bool found_at_start();
    // About once a second. True: the stores are to be closed and repaired now.
    [[nodiscard]] bool repair_due(std::chrono::nanoseconds now);
    // What that repair is to do.
    [[nodiscard]] RepairOrder order() const;
    [[nodiscard]] storage::Scrubber& scrubber() { return scrubber_; }
    [[nodiscard]] RepairGrants& grants() { return grants_; }
    [[nodiscard]] bool awaits_repair() const { return awaits_repair_.load(); }

  private:
    [[nodiscard]] uint64_t failed_reads() const;
    void delete_copies(const ClusterSummary& summary);

    const ClusterOptions& options_;
    GroupHost& host_;
    Membership& nodes_;
    const Log log_;
    bool has_copies_;
    bool all_sound_ = false;
    uint64_t explained_reads_ = 0;  // failures for which a scan has begun
    uint64_t blocked_compactions_ = 0;
    std::optional<std::chrono::nanoseconds> scanned_at_;  // because of one
    std::optional<std::chrono::nanoseconds> blocked_at_;  // a compaction, last
    std::optional<std::chrono::nanoseconds> urgent_since_;
    std::optional<std::set<GroupId>> granted_;
    std::atomic<bool> awaits_repair_{false};
    storage::Scrubber scrubber_;
    RepairGrants grants_;
};

}  // namespace quorate::cluster
