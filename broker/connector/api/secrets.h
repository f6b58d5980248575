// Reads the files that a definition names. Each attempt to connect reads them again, so a changed
// file needs no restart.
//
// Thread: any but a loop. Errors: name the file and never quote it.
#pragma once

#include <string>
#include <utility>

#include "proto/base/result.h"
#include "proto/pem/pem_mirror.h"

namespace quorate::broker::connector {

// The key `tls` of a kind's section. All are names of files.
struct TlsFiles {
    std::string ca;  // empty: the system's CAs
    std::string cert;
    std::string key;
};

class Secrets {
  public:
    // Relative names start at `directory`, that of the node's configuration file.
    explicit Secrets(std::string directory) : directory_(std::move(directory)) {}

    [[nodiscard]] std::string path(const std::string& file) const;
    // Its first line: a password, a token or a connection string.
    [[nodiscard]] Result<std::string> line(const std::string& file) const;
    // Checks the files as a listener does, and replaces their names by paths of plain PEM, which
    // last as long as `mirror`.
    [[nodiscard]] Status prepare(TlsFiles& files, pem::Mirror& mirror) const;

  private:
    std::string directory_;
};

}  // namespace quorate::broker::connector
