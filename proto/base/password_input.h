// A new password, from the terminal or from standard input. It is never an argument, where every
// user of the machine could read it.
//
// Thread: main, which it blocks. Errors: InvalidArgument; a message never repeats the input.
#pragma once

#include <string>
#include <string_view>

#include "proto/base/result.h"

namespace quorate {

// A terminal prompts twice and does not echo. Otherwise it is the first line, by read_secret_line.
[[nodiscard]] Result<std::string> read_new_password(std::string_view user);

}  // namespace quorate
