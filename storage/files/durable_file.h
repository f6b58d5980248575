// Small files that must survive a power loss.
//
// Thread: any; the calls block. Errors: Io, with the path and the system's reason.
#pragma once

#include <string>
#include <string_view>

#include "proto/base/result.h"
#include "proto/base/unique_fd.h"

namespace quorate::storage {

// From errno.
[[nodiscard]] Error system_error(const std::string& path);
[[nodiscard]] Status sync_directory(const std::string& path);
// Written whole, synced and renamed into place.
[[nodiscard]] Status replace_file(const std::string& directory, const std::string& name,
                                  std::string_view content);

}  // namespace quorate::storage
