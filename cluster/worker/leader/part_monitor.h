// Measures how well the members of one part keep up, and decides when to tell the group's home.
//
// Pure. Thread: the shard's worker. Owner: the group's SpreadLeader. Errors: none. Spec: R-13.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>

#include "cluster/topics/group_parts.h"

namespace quorate::cluster {

// Counts a part's messages. Each counts less as it ages, so the sum is the rate in a second.
class PartRate {
  public:
    void count(uint64_t now_ms) {
        if (now_ms > at_ms_) {
            recent_ *= std::exp(-static_cast<double>(now_ms - at_ms_) / 1'000);
            at_ms_ = now_ms;
        }
        ++recent_;
    }
    // As of the last message, and at least 1.
    [[nodiscard]] uint32_t per_second() const {
        return static_cast<uint32_t>(std::clamp(recent_, 1.0, 1e9));
    }

  private:
    double recent_ = 0;
    uint64_t at_ms_ = 0;
};

class PartMonitor {
  public:
    static constexpr uint64_t kLagMs = 500;
    static constexpr uint64_t kStallMs = 2'000;
    static constexpr uint64_t kRepeatMs = 1'000;

    struct Sample {
        bool any_member = false;
        bool any_connected = false;
        bool has_room = false;  // a new message would go to a member at once
        uint64_t consumed = 0;
    };

    void observe(const Sample& sample, uint64_t now_ms) {
        if (!busy_since_ms_ || sample.consumed != last_.consumed) progress_at_ms_ = now_ms;
        if (sample.has_room) {
            busy_since_ms_.reset();
        } else if (!busy_since_ms_) {
            busy_since_ms_ = now_ms;
        }
        last_ = sample;
    }

    [[nodiscard]] PartLoad load(uint64_t now_ms) const {
        if (!last_.any_member) return PartLoad::Closed;
        if (!last_.any_connected) return PartLoad::Stalled;
        if (!busy_since_ms_) return PartLoad::Ready;
        if (now_ms >= progress_at_ms_ + kStallMs) return PartLoad::Stalled;
        return now_ms >= *busy_since_ms_ + kLagMs ? PartLoad::Lagging : PartLoad::Ready;
    }

    // Returns whether the passing of time alone can change the load.
    [[nodiscard]] bool busy() const { return last_.any_connected && busy_since_ms_; }

    // Returns true if a report is due. Reports can be lost, so all but Ready are repeated.
    [[nodiscard]] bool take_report(bool backlog, uint64_t now_ms) {
        const PartLoad now = load(now_ms);
        const bool news = backlog && !told_backlog_;
        const bool due =
            now != told_ || (now != PartLoad::Ready && (news || now_ms >= told_at_ms_ + kRepeatMs));
        if (!backlog) told_backlog_ = false;
        if (!due) return false;
        told_ = now;
        told_backlog_ = backlog;
        told_at_ms_ = now_ms;
        return true;
    }
    // Notes that the home has asked for messages. It asks for more only after another report.
    void asked() { told_backlog_ = false; }

  private:
    Sample last_;
    std::optional<uint64_t> busy_since_ms_;
    uint64_t progress_at_ms_ = 0;
    PartLoad told_ = PartLoad::Ready;
    bool told_backlog_ = false;
    uint64_t told_at_ms_ = 0;
};

}  // namespace quorate::cluster
