// The metrics of a Sparkplug B payload one by one, for those who keep or list their values.
//
// Pure. Thread: any. Errors: as to_json().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/sparkplug/payload.h"

namespace quorate::sparkplug {

// All text is valid UTF-8.
struct MetricValue {
    std::string name;  // empty: unknown
    std::optional<uint64_t> alias;
    std::string_view datatype;  // static; empty: unknown
    std::string value;          // JSON, as in to_json(); empty: the metric has none
    std::string properties;     // the same
    uint64_t timestamp = 0;     // the metric's, or else the payload's
    bool historical = false;
};

struct MetricValues {
    std::vector<MetricValue> first;
    std::size_t omitted = 0;
};

// The first `count_max` of them. `birth` may be null.
[[nodiscard]] Result<MetricValues> metric_values(std::string_view payload,
                                                 const BirthMetrics* birth, std::size_t count_max);

}  // namespace quorate::sparkplug
