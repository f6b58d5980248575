// A file in memory with a path below /proc/self/fd, for a library that reads secrets by name.
//
// Thread: one writes; any may open the path. Owner: outlives who reads the path.
#pragma once

#include <ctime>
#include <string>
#include <string_view>

#include "proto/base/unique_fd.h"

namespace quorate::pem {

class MemoryFile {
  public:
    // Replaces the content atomically. Each version has a modification time of its own, by which
    // gRPC notices a change between two reads. False: the system refuses, or /proc is missing.
    [[nodiscard]] bool write(std::string_view text);
    // Never changes. Empty until a write has succeeded.
    [[nodiscard]] std::string path() const;

  private:
    UniqueFd fd_;
    std::time_t version_ = 0;
};

}  // namespace quorate::pem
