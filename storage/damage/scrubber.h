// Reads the files of a running engine to find damage before their data is needed: slowly all the
// time, and at full speed on request. Each second it looks for files that were deleted or that a
// read has failed on. What the process still holds of a bad file is written again.
//
// Thread: any; it reads on one of its own. Owner: the Cluster; the engine outlives it.
// Errors: a failed read is tried again with a growing delay; other errors pass the file over.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "storage/rocks_engine.h"

namespace quorate::storage {

struct ScrubState {
    // These four of the last scan that was asked for.
    bool running = false;
    bool complete = false;  // it could open and read every file
    uint64_t checked_bytes = 0;
    uint64_t total_bytes = 0;

    uint64_t all_bytes = 0;  // that were checked since the start
    // Paths of live files that are damaged, missing, or unreadable for kLastingReadError.
    std::set<std::string> damaged;
    std::set<GroupId> damaged_groups;  // whose state or log a repair would lose with these files
    bool wrong_bytes = false;          // one of the files is not merely unreadable
};

class Scrubber {
  public:
    struct Options {
        std::string data_dir;
        uint64_t rate = 0;                        // bytes a second; 0: only on request
        std::function<void(const Error&)> found;  // once for each file, on its thread
        // With what was wrong with a file that has been written again. May be null.
        std::function<void(const Error&)> rewritten{};
        // As in RepairRequest. Without them, `damaged_groups` has only groups that the log names.
        std::vector<GroupId> groups{};
        std::chrono::milliseconds lasting = kLastingReadError;
    };

    Scrubber(RocksEngine& engine, Options options);
    ~Scrubber();
    Scrubber(const Scrubber&) = delete;
    Scrubber& operator=(const Scrubber&) = delete;

    void request();
    // Until that scan is over.
    void wait();
    [[nodiscard]] ScrubState state() const;

  private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::storage
