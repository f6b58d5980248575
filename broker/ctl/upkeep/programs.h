// Verbs that the programs beside this one carry out: the server and the load generator.
//
// Thread: main, which waits for them. Errors: a Refusal; they say more on standard error.
#pragma once

#include "broker/ctl/admin_client.h"

namespace quorate::ctl {

// Its exit code; what it prints goes to the descriptor `out`.
[[nodiscard]] Answer<int> run_beside(const char* name, std::vector<std::string> arguments, int out);

// `config validate`
[[nodiscard]] Answer<ExitCode> validate_config(const Request& request);
// `bench pub`, `sub` and `conn`
[[nodiscard]] Answer<ExitCode> bench(const Request& request);

}  // namespace quorate::ctl
