// Space that the node holds on its volume, so that another program cannot take it.
//
// The blocks are allocated beyond the end of the file and never written: that costs no I/O, and a
// copy of the data directory does not read them. The file stays when the process ends, because
// recovery needs the space too. Where the file system cannot preallocate, it holds nothing.
//
// Thread: any. Owner: the engine. Errors: none; `held` says what there is.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "proto/base/unique_fd.h"
#include "storage/disk_plan.h"

namespace quorate::storage {

class ReserveFile {
  public:
    // Takes over what an earlier process left in `directory`, and changes nothing.
    ReserveFile(std::string directory, const DiskPlan& plan);

    [[nodiscard]] uint64_t held() const { return held_.load(std::memory_order_relaxed); }
    // Of the volume, without what is held.
    [[nodiscard]] uint64_t free_bytes() const;

    // Brings it towards the planned size, as far as that leaves three margins free.
    void refill();
    // Takes up to so many bytes that the node has just freed, before another program does.
    void take_back(uint64_t bytes);
    // Gives so much back to the file system, or the rest. False: there was nothing.
    bool release(uint64_t bytes);
    // Before so many bytes are written: releases them if less than two margins would stay free.
    void make_room(uint64_t bytes);

    // Whether a write waits because neither the volume nor the reserve has space for it.
    [[nodiscard]] bool starved() const { return starved_.load() > 0; }
    void count_starved(int writes) { starved_ += writes; }

  private:
    void measure();
    void grow(uint64_t bytes);

    const std::string directory_;
    const DiskPlan plan_;
    std::mutex mutex_;  // guards the next two, and changes of the third
    std::optional<UniqueFd> file_;
    bool supported_ = true;
    std::atomic<uint64_t> held_{0};
    std::atomic<int> starved_{0};
};

}  // namespace quorate::storage
