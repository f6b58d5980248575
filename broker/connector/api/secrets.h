// Reads the files that a definition names. Each attempt to connect reads them again, so a changed
// file needs no restart.
//
// Thread: any but a loop. Errors: name the file and never quote it.
#pragma once

#include <string>
#include <utility>

#include "proto/base/result.h"

namespace quorate::broker::connector {

class Secrets {
  public:
    // Relative names start at `directory`, that of the node's configuration file.
    explicit Secrets(std::string directory) : directory_(std::move(directory)) {}

    // For libraries that open the file themselves.
    [[nodiscard]] std::string path(const std::string& file) const;
    // Its first line: a password, a token or a connection string.
    [[nodiscard]] Result<std::string> line(const std::string& file) const;

  private:
    std::string directory_;
};

}  // namespace quorate::broker::connector
