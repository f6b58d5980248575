// Turns the paths of a configuration into those that are opened: `${NAME}`, `${NAME:-default}` and
// a leading `~` are expanded, and a relative input file may be beside the configuration file.
//
// Thread: any. It looks at the file system and changes nothing.
#pragma once

#include <string>
#include <vector>

#include "broker/config/checks.h"
#include "broker/config/config.h"

namespace quorate::broker {

// `environment` as environ; `config_file` may be empty. Returns errors and warnings.
[[nodiscard]] std::vector<ConfigProblem> resolve_paths(Config& config,
                                                       const std::vector<std::string>& environment,
                                                       const std::string& config_file);

// Gives the paths that are written as in `known` the values that they got then. It reads neither
// the environment nor the file system, so `config` may come from an admin client.
void reuse_paths(Config& config, const std::vector<ResolvedPath>& known);

}  // namespace quorate::broker
