// Reads the files of `quoratectl apply`. A YAML or JSON file is known by its content, and a
// password file by its name.
//
// Thread: main. Errors: with file and line. The server checks hashes, rules and connectors.
#pragma once

#include "broker/ctl/definitions/kind.h"

namespace quorate::ctl {

// Reads a directory with its subdirectories, or one file. `ignored` holds the patterns of --ignore.
// Each kind is sorted by name, within each file if it is sent by file.
[[nodiscard]] Status read_desired_state(const std::string& path,
                                        const std::vector<std::string>& ignored, DesiredState& out);

}  // namespace quorate::ctl
