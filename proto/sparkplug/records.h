// Sparkplug B payloads for those who store their values.
//
// Pure. Thread: any. Errors: as to_json().
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "proto/sparkplug/payload.h"

namespace quorate::sparkplug {

enum class Members : uint8_t {
    Nested,
    // Each instance of a template is also followed by its members, named as in Motor/RPM.
    Listed,
};

struct Record {
    std::string json;         // as of to_json()
    std::size_t untyped = 0;  // metrics that lack the type which would tell their sign
};

// `birth` may be null.
[[nodiscard]] Result<Record> to_record(std::string_view payload, const BirthMetrics* birth,
                                       Members members);

// A payload that needs no birth, with only the metrics at these places of Members::Listed.
[[nodiscard]] Result<std::string> with_only_metrics(std::string_view payload,
                                                    const BirthMetrics* birth,
                                                    std::span<const std::size_t> places);

}  // namespace quorate::sparkplug
