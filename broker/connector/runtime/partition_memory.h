// What one attached partition may hold of the node's budget for connectors. Its backlog stays on
// disk.
//
// Partitions whose far side confirms nothing get half of the budget at most.
//
// Pure. Thread: the loop's. Owner: LoopClient. Spec: G17.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <utility>

#include "proto/base/memory_pool.h"
#include "proto/mqtt/types.h"

namespace quorate::broker::connector {

class PartitionMemory {
  public:
    using Time = std::chrono::milliseconds;

    explicit PartitionMemory(std::shared_ptr<MemoryPool> pool)
        : pool_(std::move(pool)), account_(pool_.get()) {}

    [[nodiscard]] bool holds(uint16_t packet_id) const { return open_.contains(packet_id); }
    [[nodiscard]] uint64_t messages() const { return open_.size(); }
    [[nodiscard]] uint64_t bytes() const { return bytes_; }
    void add(uint16_t packet_id, uint64_t bytes, mqtt::QoS qos) {
        bytes_ += bytes - std::exchange(open_[packet_id], {bytes, qos}).bytes;
    }
    // Returns the QoS of the message; 0 if it is not held.
    mqtt::QoS settle(uint16_t packet_id, Time now) {
        const auto entry = open_.extract(packet_id);
        if (!entry) return mqtt::QoS::AtMostOnce;
        bytes_ -= entry.mapped().bytes;
        stalls_at_ = other_stalls_at_ = now + kStallAfter;
        return entry.mapped().qos;
    }

    // `other`: the bytes of QoS 0 and of publishes.
    void update(uint64_t other, Time now) {
        if (other == 0 || other < other_) other_stalls_at_ = now + kStallAfter;
        other_ = other;
        account_.hold(bytes_ + other);
        const uint64_t most = std::min(kBytesMax, account_.allowance());
        const uint64_t stalled = std::min(most, pool_->even_share() / 2);
        queued_max_ = now < stalls_at_ ? most : stalled;
        allowance_ = now < other_stalls_at_ ? most : stalled;
    }
    // For each buffer of those.
    [[nodiscard]] uint64_t allowance() const { return allowance_; }
    // For more queued messages. It may always have two, by which a driver can tell whose fault a
    // refusal is.
    [[nodiscard]] uint64_t room() const {
        if (bytes_ >= queued_max_) return open_.size() < 2 ? 1 : 0;
        // All idle partitions may use theirs at the same moment.
        return std::min(queued_max_ - bytes_, pool_->even_share() / 2);
    }

  private:
    static constexpr uint64_t kBytesMax = uint64_t{24} << 20U;
    static constexpr Time kStallAfter{1'000};

    struct Open {
        uint64_t bytes = 0;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    };

    const std::shared_ptr<MemoryPool> pool_;
    MemoryPool::Account account_;
    std::unordered_map<uint16_t, Open> open_;  // by packet ID
    uint64_t bytes_ = 0;                       // of those
    uint64_t other_ = 0;
    uint64_t allowance_ = 0;
    uint64_t queued_max_ = 0;
    Time stalls_at_{0};
    Time other_stalls_at_{0};
};

}  // namespace quorate::broker::connector
