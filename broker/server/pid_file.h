// A file that holds the ID of this process, for init scripts.
//
// Thread: main. Errors: Io with the cause.
#pragma once

#include <string>
#include <utility>

#include "proto/base/result.h"

namespace quorate::broker {

class PidFile {
  public:
    // An empty path means no file.
    explicit PidFile(std::string path) : path_(std::move(path)) {}
    PidFile(const PidFile&) = delete;
    PidFile& operator=(const PidFile&) = delete;
    ~PidFile() { remove(); }

    [[nodiscard]] Status write();
    // Only a file that write() wrote: any other may belong to a running instance.
    void remove();

  private:
    std::string path_;
    bool written_ = false;
};

}  // namespace quorate::broker
