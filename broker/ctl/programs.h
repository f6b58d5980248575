// Runs the programs beside this one: the server and the load generator.
//
// Thread: main, which waits for them. Errors: a Refusal; they say more on standard error.
#pragma once

#include <functional>
#include <string_view>

#include "broker/ctl/progress.h"
#include "broker/ctl/request.h"

namespace quorate::ctl {

// Its exit code. With `progress`, all that it prints goes to standard error.
[[nodiscard]] Answer<int> run_beside(const char* name, std::vector<std::string> arguments,
                                     Progress* progress = nullptr);
// Its exit code. `sink` gets its standard output piece by piece; false closes the pipe.
[[nodiscard]] Answer<int> read_beside(const char* name, std::vector<std::string> arguments,
                                      Progress& progress,
                                      const std::function<bool(std::string_view)>& sink);
// Our exit code for that of a program.
[[nodiscard]] Answer<ExitCode> program_outcome(const Answer<int>& program);

}  // namespace quorate::ctl
