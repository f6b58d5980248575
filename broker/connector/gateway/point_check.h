// What `connector test` says of the points of a gateway.
//
// Pure.
#pragma once

#include <cstddef>
#include <map>
#include <string_view>

#include "broker/connector/gateway/payloads.h"
#include "broker/connector/gateway/point_table.h"

namespace quorate::broker::connector::gateway {

// `connector test` waits for 4 s.
inline constexpr Milliseconds kCheckTime{3200};

// Fails if a point is bad, or none was read. `cut_short` says why `found` lacks points.
[[nodiscard]] Result<std::string> describe_check(const PointTable& table,
                                                 const std::map<std::size_t, Sample>& found,
                                                 std::string_view cut_short);

}  // namespace quorate::broker::connector::gateway
