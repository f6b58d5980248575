// Tells damage from errors that may pass, and names the files that judge.h reads.
//
// Thread: any.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "proto/base/result.h"

namespace rocksdb {
class DB;
}

namespace quorate::storage {

struct TableFile {
    std::string path;
    uint64_t bytes = 0;
    uint64_t number = 0;
    int level = 0;
    std::string from;  // its keys and deletions lie in [from, to)
    std::string to;
};

[[nodiscard]] std::vector<TableFile> tables_of(rocksdb::DB& db);

// Wrong bytes, also by the file system's own checksums, or a missing file.
[[nodiscard]] bool is_damage(const Error& error);
// A failure of the device that may pass, unlike a lack of rights, space or descriptors.
[[nodiscard]] bool is_read_error(const Error& error);
// A file that fails every read for so long is as good as damaged.
inline constexpr std::chrono::seconds kLastingReadError{30};

}  // namespace quorate::storage
