// The disk of one node: its two stores, what is under way to the log, and what a power loss leaves.
//
// A write is atomic and writes become durable in order, so a crash keeps a prefix of what was under
// way, whether or not anybody was told; the state is as of its last flush or of a later batch.
// *Thread*: one. *Owner*: the node; outlives the processes on it.
#pragma once

#include <cstdint>
#include <deque>

#include "storage/disk_watch.h"
#include "storage/log_writer.h"
#include "storage/memory_stores.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

class NodeDisk final : public storage::LogSink {
  public:
    NodeDisk(Stage& stage, uint32_t node);

    void submit(storage::LogRequest request) override;
    // Every sync that begins from now on takes so much longer.
    void slow_down(Micros by) { slower_us_ = by; }
    [[nodiscard]] storage::DiskPace pace() const;
    void fill(uint64_t percent) { used_percent_ = percent; }
    // The process on it ends; with the power goes what was not synced.
    void crash(bool power);
    // As GroupHost::stop: what was submitted is written, though nobody is told.
    void close();
    // What was written to the state is on stable storage, and the log's mark is up to date.
    void flush();

    [[nodiscard]] storage::LogStore& log() { return log_; }
    [[nodiscard]] storage::StateStore& state() { return state_; }
    [[nodiscard]] storage::DiskWatch& watch() { return watch_; }

  private:
    void begin_sync();
    void synced();
    void write(std::size_t count, bool tell);

    Stage& stage_;
    const uint32_t node_;
    Random random_;
    Micros slower_us_ = 0;
    storage::LogPace pace_;
    uint64_t used_percent_ = 10;
    storage::MemoryLogStore log_;
    storage::MemoryStateStore state_;
    storage::DiskWatch watch_;
    std::deque<storage::LogRequest> waiting_;
    std::size_t syncing_ = 0;  // of waiting_
};

}  // namespace quorate::sim::whole
