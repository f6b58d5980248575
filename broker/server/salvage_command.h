// `quorate --salvage`, which `quoratectl backup salvage` runs: a report as one line of JSON and
// then a backup, both to standard output.
//
// Thread: main, in place of a server.
#pragma once

#include <string>

#include "broker/config/command_line.h"

namespace quorate::broker {

// The exit code: 2 for directories of different clusters, 3 for one in use, 4 for one without data,
// otherwise 1.
[[nodiscard]] int run_salvage(const StartBroker& start, const std::string& version);

}  // namespace quorate::broker
