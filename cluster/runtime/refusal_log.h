// Logs what this node's shards could not store. The client may be on another node, and one that
// publishes at QoS 0 is never told, so these lines may be the only trace.
//
// Thread: one at a time. Owner: the Cluster. Bounded: one line a minute per kind, with a count.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <utility>

#include "cluster/worker/leader/count_sums.h"
#include "proto/base/ids.h"
#include "proto/base/limit_log.h"
#include "proto/base/log.h"

namespace quorate::cluster {

class RefusalLog {
  public:
    // Call with each report of a worker. `before` is that worker's previous report.
    void note(const Log& log, std::chrono::nanoseconds now, const WorkerCounts& before,
              const WorkerCounts& after) {
        const uint64_t retained = after.not_retained_disk - before.not_retained_disk;
        if (const uint64_t count = retained_disk_.due(now, retained)) {
            log.warn({"retained_not_stored", "retained messages not stored: the disk is full"},
                     {{"count", count}, {"option", "storage.disk_high_water"}});
        }
        if (const uint64_t count =
                retained_limit_.due(now, after.not_retained - before.not_retained)) {
            log.warn(
                {"retained_not_stored", "retained messages not stored: a limit was reached"},
                {{"count", count}, {"option", "mqtt.retained_max or mqtt.retained_max_per_user"}});
        }
        if (const uint64_t count = disk_.due(now, after.disk_refusals - before.disk_refusals)) {
            log.warn({"disk_refused_writes", "writes refused: the disk is full"},
                     {{"count", count}});
        }
    }

    // `total` is the worker's Owner::cut_off().
    void note_cut_off(const Log& log, std::chrono::nanoseconds now, WorkerId worker,
                      uint64_t total) {
        if (const uint64_t count =
                match_.due(now, total - std::exchange(cut_off_[worker], total))) {
            log.warn(
                {"match_limit_reached", "publish refused or dropped: its match takes too long"},
                {{"count", count}, {"option", "steps of one match (not configurable)"}});
        }
    }

  private:
    struct Episode {
        // Adds to the count. Returns the number to log now, or 0 if no line is due.
        uint64_t due(std::chrono::nanoseconds now, uint64_t added) {
            unreported += added;
            if (unreported == 0 || now < quiet_until) return 0;
            quiet_until = now + LimitLog::kEpisode;
            const uint64_t count = unreported;
            unreported = 0;
            return count;
        }
        uint64_t unreported = 0;
        std::chrono::nanoseconds quiet_until{};
    };

    Episode retained_disk_;
    Episode retained_limit_;
    Episode disk_;
    Episode match_;
    std::map<WorkerId, uint64_t> cut_off_;
};

}  // namespace quorate::cluster
