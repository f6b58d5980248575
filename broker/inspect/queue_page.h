// One bounded step through a queue, in either direction and with a selection.
//
// Thread: that of the queue's owner, which a step holds up for about a millisecond. Errors:
// InvalidArgument for the filter, NotFound for a message, and those of the source.
#pragma once

#include <cstdint>
#include <functional>

#include "proto/base/result.h"
#include "proto/mqtt/message.h"

namespace quorate::v1 {
class QueuePart;
class QueueQuestion;
}  // namespace quorate::v1

namespace quorate::broker {

inline constexpr uint32_t kQueueStepMessages = 500;
inline constexpr uint64_t kQueueStepBytes = 4U << 20;  // that are read; at least one message

// The messages of a queue, by their rising numbers, which begin at 1 and may have gaps.
struct QueueSource {
    using Visit = std::function<bool(uint64_t number, const mqtt::MessageView&, const char* state)>;

    uint64_t end = 0;  // above all numbers
    // Visits at most `count` messages from `from` on, until `visit` answers false.
    std::function<Status(uint64_t from, uint32_t count, const Visit& visit)> read;
    // Where the newest `count` messages below `before` begin, or fewer of them if they have more
    // than kQueueStepBytes. `before` if there is none.
    std::function<uint64_t(uint64_t before, uint32_t count)> page_before;
    // These three are for the groups of a declared queue.
    bool jobs = false;
    bool dead_letters = false;
    uint64_t retry_epoch_ms = 0;  // added to retry_due(), it gives ms since the Unix epoch
};

[[nodiscard]] Status read_queue_page(const QueueSource& source, const v1::QueueQuestion& question,
                                     v1::QueuePart& out);

}  // namespace quorate::broker
