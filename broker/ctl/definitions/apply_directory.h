// Which files of a directory `quoratectl apply` looks at: links, special files and ignore lists.
//
// Thread: main. Errors: the directory itself or an ignore list cannot be read.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "proto/base/result.h"

namespace quorate::ctl {

// Every entry that is neither hidden nor ignored, by its path. The value is empty for a regular
// file, and otherwise says why the entry cannot be read.
using DirectoryEntries = std::map<std::string, std::string>;

// `ignored` holds patterns, as a file .quorateignore in `directory` does.
[[nodiscard]] Result<DirectoryEntries> list_apply_directory(
    const std::string& directory, const std::vector<std::string>& ignored);

}  // namespace quorate::ctl
