// What a salvage found in the data directories of a cluster that has lost its majority.
//
// Thread: any; these are plain values.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::cluster {

struct SalvageReport {
    // A group that is missing or incomplete in the backup.
    struct Gap {
        std::string group;     // "meta", "shard-7"
        bool missing = false;  // true: the group is empty in the backup; false: it is incomplete
        std::string why;
    };

    std::vector<Gap> gaps;
    std::vector<std::string> damage;  // one sentence for each damaged file
    uint64_t written_s = 0;           // Unix time of the stalest disk's last change; 0: unknown
    uint64_t unconfirmed = 0;         // log entries kept although not known to be committed
    uint64_t unreadable = 0;          // messages and other records that were skipped
    uint64_t users = 0;
    uint64_t acl_lists = 0;
    uint64_t sessions = 0;  // durable sessions
    uint64_t queued = 0;    // messages queued for sessions and shared groups
    uint64_t retained = 0;
};

// Receives first the report, then the backup piece by piece. Returning false cancels the salvage.
struct SalvageSink {
    std::function<bool(const SalvageReport&)> report;
    std::function<bool(std::string_view)> bytes;
};

}  // namespace quorate::cluster
