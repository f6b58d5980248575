// What administrators may write for a text that they look for.
//
// Pure. Thread: any.
#pragma once

#include <string_view>

namespace quorate::broker {

// `*` stands for any characters; an empty pattern fits everything. Takes no longer than the product
// of both lengths.
[[nodiscard]] bool fits(std::string_view pattern, std::string_view text);

}  // namespace quorate::broker
