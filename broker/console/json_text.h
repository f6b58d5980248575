// The JSON that the console reads and writes itself; protobuf converts the rest (methods.h).
//
// Thread: any. Errors: they give a position, never the text, which may hold a secret.
#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/console/failure.h"
#include "proto/base/result.h"

namespace quorate::broker::console {

struct JsonMember {
    std::string name;
    std::string alone;                  // an object with only this member
    std::optional<std::string> string;  // its value, if that is a string
};

[[nodiscard]] Result<std::vector<JsonMember>> read_json_object(std::string_view text);
// Bytes that are not UTF-8 are replaced.
[[nodiscard]] std::string json_object(
    std::initializer_list<std::pair<const char*, std::string_view>> members);
[[nodiscard]] std::string failure_json(const Failure& failure);

}  // namespace quorate::broker::console
