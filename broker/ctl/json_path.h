// The paths of `-o jsonpath=`: .field, [2], [-1], [*] and [?(@.field=="value")], one after the
// other, with or without the braces of kubectl around them.
//
// Pure. Thread: any. Errors: what is no such path is nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::ctl {

struct PathStep {
    enum class Kind : uint8_t { Field, Index, All, Where };

    Kind kind = Kind::All;
    std::string field{};
    std::string value{};  // of Where, without quotes
    int32_t index = 0;    // below 0: from the end
};
using JsonPath = std::vector<PathStep>;

[[nodiscard]] std::optional<JsonPath> parse_json_path(std::string_view text);

}  // namespace quorate::ctl
