// The settings of a declared queue as flags and files give them, and the queues in a file of
// `apply`:
//
//   queues:
//     - {name: jobs, filter: jobs/#, max_age: 7d, max_deliveries: 5}
//
// Thread: any. Errors: InvalidArgument with file and line. The server judges names and ranges.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <quorate/v1/queues.pb.h>

#include "proto/base/result.h"

namespace YAML {
class Node;
}

namespace quorate::ctl {

inline constexpr uint32_t kQueueMessagesDefault = 1'000'000;
inline constexpr uint32_t kQueueMessagesMax = 12'000'000;
inline constexpr uint64_t kQueueBytesDefault = uint64_t{1} << 30U;

// Returns what was expected instead, or null.
[[nodiscard]] const char* set_queue_setting(std::string_view key, const std::string& text,
                                            v1::QueueSettings& to);
// One line for each setting, as `apply` compares them. What is absent has its default.
[[nodiscard]] std::string queue_lines(const std::string& filter, const v1::QueueSettings& settings);
// `NAME`, or `TENANT/NAME`.
[[nodiscard]] std::string queue_title(const auto& queue) {
    return queue.tenant().empty() ? queue.name() : queue.tenant() + "/" + queue.name();
}
// `document` is a map with the key `queues`.
[[nodiscard]] Status read_queues(const YAML::Node& document, std::string_view file,
                                 std::vector<v1::DeclaredQueuePutRequest>& out);

}  // namespace quorate::ctl
