// Finds a file that a content rule names, as the configuration finds its own input files.
//
// Thread: any. It reads the environment and looks at the file system. Errors: InvalidArgument for
// a variable that is not set; Io for a file that is in neither place.
#pragma once

#include <string>

#include "proto/base/result.h"

namespace quorate::broker {

// Expands `${NAME}` and `~`. A relative name that is not in the working directory is looked for
// beside `rules_file`.
[[nodiscard]] Result<std::string> find_named_file(const std::string& name,
                                                  const std::string& rules_file);

}  // namespace quorate::broker
