// Decoded copies of PEM files, for a library that watches files by name and reads only plain ones.
//
// A copy lives in memory, is named below /proc/self/fd and follows its file within a second. A file
// that needs no decoding gets no copy, and without copies there is no thread.
//
// Thread: add() one; the copies are kept up to date by a thread of its own. Owner: outlives who
// reads the paths. Errors: as in pem_file.h; a file that becomes unreadable keeps its last copy.
#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "proto/base/periodic_thread.h"
#include "proto/base/result.h"
#include "proto/pem/memory_file.h"

namespace quorate::pem {

class Mirror {
  public:
    Mirror() = default;
    ~Mirror();
    Mirror(const Mirror&) = delete;
    Mirror& operator=(const Mirror&) = delete;

    // Replaces `file` by the path to read in its place. An empty name stays empty.
    [[nodiscard]] Status add(std::string& file);

  private:
    struct Copy {
        std::string file;
        std::string text;
        MemoryFile memory;
    };

    void refresh();

    std::mutex mutex_;
    std::vector<Copy> copies_;  // guarded by mutex_
    PeriodicThread thread_{"pem-mirror"};
};

}  // namespace quorate::pem
