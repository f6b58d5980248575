// Watches for damaged files, and decides when the node restarts to repair them.
//
//   a read or compaction fails ─► scan ─► damage ─► the node leads nothing ─► RepairGrants: it
//   closes its stores ─► repair_data_directory() ─► replicas are rebuilt ─► damaged/ is deleted
//
// Thread: the main thread; any for scrubber(), grants() and awaits_repair(). Owner: the Cluster,
// while its stores are open.
#pragma once

#include <atomic>
#include <chrono>
#include <optional>

#include "cluster/runtime/repair_grants.h"
#include "storage/damage/scrubber.h"

namespace quorate::cluster {

class DamageWatch {
  public:
    // `options`, `host` and `nodes` outlive the DamageWatch.
    DamageWatch(const ClusterOptions& options, GroupHost& host, Membership& nodes,
                std::function<ClusterSurvey()> survey, const Log& log);

    // Call after loading the groups. Returns true if the load met damage that a repair can remove.
    [[nodiscard]] bool found_at_start();
    // Call about once a second. Returns true if the stores are to be closed and repaired now.
    [[nodiscard]] bool repair_due(std::chrono::nanoseconds now);
    // Returns the instructions for the repair that is due.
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
    uint64_t explained_reads_ = 0;  // the failed reads for which a scan has begun
    uint64_t blocked_compactions_ = 0;
    std::optional<std::chrono::nanoseconds> scanned_at_;  // when a failed read last caused a scan
    std::optional<std::chrono::nanoseconds> blocked_at_;  // when a compaction was last blocked
    std::optional<std::chrono::nanoseconds> urgent_since_;
    std::optional<std::set<GroupId>> granted_;
    std::atomic<bool> awaits_repair_{false};
    storage::Scrubber scrubber_;
    RepairGrants grants_;
};

}  // namespace quorate::cluster
