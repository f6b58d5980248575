// What a salvage found in the data directories of a cluster that has lost its majority.
//
// Values. Thread: any.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::cluster {

struct SalvageReport {
    // A group of which the backup lacks something.
    struct Gap {
        std::string group;     // "meta", "shard-7"
        bool missing = false;  // it is empty in the backup; otherwise it lacks its latest changes
        std::string why;
    };

    std::vector<Gap> gaps;
    std::vector<std::string> damage;  // of files, a sentence each
    uint64_t written_s = 0;           // Unix time of the stalest disk; 0: unknown
    uint64_t unconfirmed = 0;         // log entries that were kept, not known to be committed
    uint64_t unreadable = 0;          // messages and other records that were skipped
    uint64_t users = 0;
    uint64_t acl_lists = 0;
    uint64_t sessions = 0;  // durable ones
    uint64_t queued = 0;    // messages, for sessions and shared groups
    uint64_t retained = 0;
};

// Where a salvage goes: first the report, then the backup piece by piece. False: no more.
struct SalvageSink {
    std::function<bool(const SalvageReport&)> report;
    std::function<bool(std::string_view)> bytes;
};

}  // namespace quorate::cluster
