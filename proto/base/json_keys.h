// Finds a key that a JSON object has twice. Parsers keep one of the values, and not all the same.
//
// Thread: any; a pure function. Errors: none; malformed JSON is read up to its first fault.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate {

enum class JsonKeys : uint8_t {
    Exact,
    Protobuf,  // `dry_run` and `dryRun` are one key
};

// The first such key at any depth, as it is written the second time.
[[nodiscard]] std::optional<std::string> repeated_json_key(std::string_view text,
                                                           JsonKeys keys = JsonKeys::Exact);

}  // namespace quorate
