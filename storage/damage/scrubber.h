// Reads the files of a running engine to find damage before their data is needed: slowly all the
// time, and at full speed on request.
//
// Thread: any; it reads on one of its own. Owner: the Cluster; the engine outlives it.
// Errors: a file that cannot be read for another reason than damage is passed over.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <thread>

#include "storage/rocks_engine.h"

namespace quorate::storage {

struct ScrubState {
    // These four of the last scan that was asked for.
    bool running = false;
    bool complete = false;  // it could open and read every file
    uint64_t checked_bytes = 0;
    uint64_t total_bytes = 0;

    uint64_t all_bytes = 0;         // that were checked since the start
    std::set<std::string> damaged;  // paths of files that still exist
};

class Scrubber {
  public:
    struct Options {
        std::string data_dir;
        uint64_t rate = 0;                        // bytes a second; 0: only on request
        std::function<void(const Error&)> found;  // once for each file, on its thread
    };

    Scrubber(const RocksEngine& engine, Options options);
    ~Scrubber();
    Scrubber(const Scrubber&) = delete;
    Scrubber& operator=(const Scrubber&) = delete;

    void request();
    // Until that scan is over.
    void wait();
    [[nodiscard]] ScrubState state() const;

  private:
    void run() noexcept;
    void scan(bool requested);
    void note(const std::string& path, const Status& verdict);
    // False: something else is to be done.
    bool rest(std::chrono::microseconds time);

    const RocksEngine& engine_;
    const Options options_;
    bool skipped_ = false;      // a file, by the present scan
    mutable std::mutex mutex_;  // guards the next three
    ScrubState state_;
    bool requested_ = false;
    bool stopping_ = false;
    std::condition_variable changed_;
    std::thread thread_;
};

}  // namespace quorate::storage
