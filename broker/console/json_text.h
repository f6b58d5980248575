// The JSON that the console reads and writes itself; protobuf converts the rest (methods.h).
//
// Thread: any. Errors: they give a position, never the text, which may hold a secret.
#pragma once

#include <initializer_list>
#include <optional>
#include <span>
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
// The elements of an array, or an object's names and values in turn, without parsing them.
// For what message_json() has written, which has no blanks between them.
[[nodiscard]] std::vector<std::string_view> json_parts(std::string_view text);
// The value of a member among the parts of an object; empty: it has none.
[[nodiscard]] std::string_view json_member(std::span<const std::string_view> parts,
                                           std::string_view name);
// Bytes that are not UTF-8 are replaced.
[[nodiscard]] std::string json_object(
    std::initializer_list<std::pair<const char*, std::string_view>> members);
[[nodiscard]] std::string failure_json(const Failure& failure);

}  // namespace quorate::broker::console
