// Sparkplug B payloads as JSON, with the names and types that a birth gave their metrics.
//
// Pure. Thread: any. Errors: InvalidArgument for bytes that are no payload.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "proto/base/result.h"

namespace quorate::sparkplug {

// The metrics of one birth. Later messages may leave out a metric's type, and its name if it has
// an alias.
class BirthMetrics {
  public:
    struct Metric {
        std::string_view name;
        uint32_t datatype = 0;
    };

    [[nodiscard]] static Result<BirthMetrics> parse(std::string_view birth);
    // The part of it that `payload` refers to, as a birth without values: parse() reads it.
    [[nodiscard]] Result<std::string> excerpt(std::string_view payload) const;
    // The memory that it holds, roughly.
    [[nodiscard]] std::size_t bytes() const;

    // An empty name: unknown.
    [[nodiscard]] Metric by_alias(uint64_t alias) const;
    [[nodiscard]] Metric by_name(std::string_view name) const;

  private:
    std::map<std::string, uint32_t, std::less<>> datatypes_;  // by name
    std::map<uint64_t, std::string> names_;                   // by alias
};

// Whether a metric of it leaves out its name or its type.
[[nodiscard]] bool needs_birth(std::string_view payload);

// {"timestamp": 1, "seq": 2, "metrics": [{"name": "a", "alias": 3, "timestamp": 1,
// "datatype": "Int16", "value": -4}]}. What is absent or unknown is left out, and a null metric
// has the value null. An integer without the type that would tell its sign is a string such as
// "untyped:4294967209". `birth` may be null.
[[nodiscard]] Result<std::string> to_json(std::string_view payload, const BirthMetrics* birth);

// The payload with its top-level timestamp replaced, in milliseconds since 1970 UTC.
[[nodiscard]] Result<std::string> with_timestamp(std::string_view payload, uint64_t timestamp);

}  // namespace quorate::sparkplug
