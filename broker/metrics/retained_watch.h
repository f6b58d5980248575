// Names the clients that publish retained messages while the number of retained topics is at its
// limit. The owner of a topic refuses, but knows no client id and does not answer QoS 0, so the
// loop looks at the same counts. It cannot tell a new topic from a replacement, which is still
// taken.
//
// Thread: the loop's. Owner: the front-end. Errors: none.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/limit_log.h"

namespace quorate::cluster {
class UserTally;
}

namespace quorate::broker {

// The counts outlive the loops.
struct RetainedCounts {
    const std::atomic<int64_t>* topics = nullptr;  // null: not counted
    uint64_t topics_max = 0;
    const cluster::UserTally* users = nullptr;  // null: not counted
    uint64_t user_topics_max = 0;               // 0: no limit
};

class RetainedWatch {
  public:
    // A client publishes a retained message that is not empty. The event is valid until the next
    // call.
    [[nodiscard]] std::optional<LimitEvent> note(const RetainedCounts& counts,
                                                 std::string_view client_id, uint64_t publisher);
    // Call it about once a second: a burst reaches the limit only after the loop has read it.
    [[nodiscard]] std::optional<LimitEvent> look_again(const RetainedCounts& counts);

  private:
    [[nodiscard]] std::optional<LimitEvent> limit_reached(const RetainedCounts& counts) const;

    std::string client_id_;  // of the last publisher
    uint32_t user_ = 0;
    int looks_left_ = 0;
};

}  // namespace quorate::broker
