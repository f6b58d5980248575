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

// The input files and directories that options name, but for those of TLS.
[[nodiscard]] std::vector<std::string> reloaded_files(Config config);

// The container image's default for node.data_dir; empty outside the image.
[[nodiscard]] std::string image_data_dir(const std::vector<std::string>& environment);
// The default of admin.socket, which the systemd unit and the chart's pods set to a path.
[[nodiscard]] std::string unit_admin_socket(const std::vector<std::string>& environment);
// Images up to 0.4.0 ignored the `data_dir` of a file, so their data is still in `image_dir`.
[[nodiscard]] std::vector<ConfigProblem> keep_image_data(std::string& data_dir,
                                                         const std::string& image_dir);

// Gives the paths that are written as in `known` the values that they got then. It reads neither
// the environment nor the file system, so `config` may come from an admin client.
void reuse_paths(Config& config, const std::vector<ResolvedPath>& known);

}  // namespace quorate::broker
