// Bounds the QoS 0 messages that a shard's leader has proposed for QueueLimits::queue_qos0 and not
// yet applied. Their publishers wait for no answer, so nothing else limits them.
//
// Each proposal carries its cost in its token, which comes back in the answer.
//
// Pure. Thread: the shard's worker. Owner: ShardRunner.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "proto/base/ids.h"

namespace quorate::cluster {

class PromotionBudget {
  public:
    explicit PromotionBudget(uint64_t bytes_max) : bytes_max_(bytes_max) {}

    // Returns the token for a message of this size, or nothing if there is no room. A message
    // always fits while no other is unanswered.
    [[nodiscard]] std::optional<uint64_t> take(uint64_t message_bytes, bool may_grow = true) {
        const uint64_t cost = message_bytes + kDeviceCommandBytes;
        if (messages_ > 0 && (!may_grow || bytes_ + cost > bytes_max_)) return std::nullopt;
        ++messages_;
        ++taken_;
        bytes_ += cost;
        return kTokenTag << kTagShift | cost;
    }

    [[nodiscard]] uint64_t bytes() const { return bytes_; }
    // Records the sleeping sessions that the message of the last take() is for.
    void name(std::span<const SessionId> sleepers) {
        for (const SessionId session : sleepers)
            last_named_[session] = taken_;
    }
    // Returns whether an unanswered message names the session. Answers come in proposal order.
    [[nodiscard]] bool names(SessionId session) const {
        const auto found = last_named_.find(session);
        return found != last_named_.end() && found->second > taken_ - messages_;
    }
    void ended(SessionId session) { last_named_.erase(session); }

    [[nodiscard]] static bool owns(uint64_t token) { return token >> kTagShift == kTokenTag; }

    // Requires: owns(token). The token may have been taken before clear().
    void release(uint64_t token) {
        messages_ -= std::min<uint64_t>(messages_, 1);
        bytes_ -= std::min(bytes_, token & ((uint64_t{1} << kTagShift) - 1));
        if (messages_ == 0) last_named_.clear();
    }

    // Returns how many messages were still unanswered.
    uint64_t clear() {
        bytes_ = 0;
        last_named_.clear();
        return std::exchange(messages_, 0);
    }

  private:
    static constexpr uint64_t kDeviceCommandBytes = 64;
    // The tag sets these tokens apart from the leader's others: picks of groups count from 1.
    static constexpr uint64_t kTokenTag = 0xFE;
    static constexpr unsigned kTagShift = 56;

    uint64_t bytes_max_;
    uint64_t bytes_ = 0;
    uint64_t messages_ = 0;
    uint64_t taken_ = 0;
    std::map<SessionId, uint64_t> last_named_;  // values of taken_; bounded by the sessions
};

}  // namespace quorate::cluster
