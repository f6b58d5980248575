// SQLite's paths into JSON: $, then any of .key, ."key", [N], [#-N] and [#].
//
// Pure. Errors: InvalidArgument with a cause that does not quote the path.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/template/json_document.h"

namespace quorate::broker::connector::sqlite {

struct PathStep {
    enum class Kind : uint8_t { Key, Index, FromEnd };  // FromEnd 0 is behind the last element
    Kind kind = Kind::Key;
    std::string_view key{};
    uint64_t index = 0;
};
using JsonPath = std::span<const PathStep>;

// The steps point into `text`. There are at most as many as JSON may have levels.
[[nodiscard]] Result<std::vector<PathStep>> parse_path(std::string_view text);

[[nodiscard]] std::optional<uint32_t> find_node(const JsonDocument& document, JsonPath path);

// The document with the JSON text `value` at `path`, or without what is there if `value` is none.
// It adds missing keys, and an element just behind the last. Any other path changes nothing.
[[nodiscard]] std::string edited(const JsonDocument& document, JsonPath path,
                                 std::optional<std::string_view> value);

}  // namespace quorate::broker::connector::sqlite
