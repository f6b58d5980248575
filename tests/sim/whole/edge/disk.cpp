#include "tests/sim/whole/edge/disk.h"

#include <utility>
#include <vector>

#include <fmt/format.h>

#include "proto/base/assert.h"

namespace quorate::sim::whole {

NodeDisk::NodeDisk(Stage& stage, uint32_t node)
    : stage_(stage),
      node_(node),
      random_(stage.random(fmt::format("disk {}", node))),
      watch_([this] {
          return storage::DiskUse{100, used_percent_};
      }) {}

void NodeDisk::submit(storage::LogRequest request) {
    waiting_.push_back(std::move(request));
    begin_sync();
}

void NodeDisk::begin_sync() {
    if (syncing_ > 0 || waiting_.empty()) return;
    syncing_ = waiting_.size();
    pace_.began(std::chrono::microseconds(stage_.now()), 0);
    const Micros takes = stage_.plan.sync_us + random_.below(stage_.plan.sync_spread_us + 1);
    stage_.after(takes + slower_us_, node_, [this] { synced(); });
}

storage::DiskPace NodeDisk::pace() const {
    return pace_.at(std::chrono::microseconds(stage_.now()));
}

void NodeDisk::synced() {
    pace_.ended(std::chrono::microseconds(stage_.now()));
    write(std::exchange(syncing_, 0), true);
    begin_sync();
}

void NodeDisk::write(std::size_t count, bool tell) {
    std::vector<storage::LogRequest> taken;
    std::vector<storage::LogBatch> batches;
    for (; count > 0; --count) {
        taken.push_back(std::move(waiting_.front()));
        waiting_.pop_front();
        batches.push_back(std::move(taken.back().batch));
    }
    ASSERT(log_.write(batches, storage::Durability::Synced).ok(), "memory does not fail");
    if (!tell) return;
    for (storage::LogRequest& request : taken)
        request.done();
}

void NodeDisk::crash(bool power) {
    if (!waiting_.empty() && random_.chance(1, 2)) {
        write(1 + random_.below(waiting_.size()), false);
    }
    stage_.counts[Count::WritesLost] += waiting_.size();
    waiting_.clear();
    syncing_ = 0;
    pace_ = {};
    if (power) log_.crash(random_);
    state_.crash(random_);
}

void NodeDisk::close() {
    if (!waiting_.empty()) write(waiting_.size(), false);
    syncing_ = 0;
    pace_ = {};
    flush();
}

void NodeDisk::flush() {
    if (state_.false_hints() != 0) stage_.violate("a batch of the state had a false hint");
    ASSERT(state_.flush().ok(), "memory does not fail");
    ASSERT(log_.write_durable_mark().ok(), "memory does not fail");
}

}  // namespace quorate::sim::whole
