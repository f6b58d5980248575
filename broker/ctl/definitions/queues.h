// Declared queues as a kind of definition: `queues: [{name: jobs, filter: jobs/#, max_age: 7d}]`.
//
// Thread: main. Errors: see kind.h. The server judges names and ranges.
#pragma once

#include "broker/ctl/definitions/keys.h"

namespace quorate::ctl {

inline constexpr uint32_t kQueueMessagesDefault = 1'000'000;
inline constexpr uint32_t kQueueMessagesMax = 12'000'000;
inline constexpr uint64_t kQueueBytesDefault = uint64_t{1} << 30U;

[[nodiscard]] std::span<const Key> queue_keys();
// `NAME`, or `TENANT/NAME`.
[[nodiscard]] std::string queue_title(const auto& queue) {
    return queue.tenant().empty() ? queue.name() : queue.tenant() + "/" + queue.name();
}

}  // namespace quorate::ctl
