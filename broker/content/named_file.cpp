#include "broker/content/named_file.h"

#include <filesystem>
#include <vector>

#include <unistd.h>

#include <fmt/format.h>

#include "broker/config/paths.h"

namespace quorate::broker {

Result<std::string> find_named_file(const std::string& name, const std::string& rules_file) {
    std::vector<std::string> environment;
    for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry)
        environment.emplace_back(*entry);
    // A configuration with this one input file.
    Config config;
    std::string& path = config.mqtt.content_rules;
    path = name;
    for (const ConfigProblem& problem : resolve_paths(config, environment, rules_file)) {
        if (!problem.warning) return Error{ErrorCode::InvalidArgument, problem.expected};
    }
    const std::string folder = std::filesystem::path(rules_file).parent_path();
    std::error_code failure;
    if (folder.empty() || path.starts_with('/') || std::filesystem::exists(path, failure) ||
        failure)
        return path;
    return Error{ErrorCode::Io,
                 fmt::format("cannot read \"{}\": it is neither in the working directory nor "
                             "beside the rules file in \"{}\"",
                             path, folder)};
}

}  // namespace quorate::broker
