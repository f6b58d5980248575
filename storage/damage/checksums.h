// Decides whether a file of a store is damaged. Every suspicion ends here: that of a read, of a
// compaction, of a start and of the background scan.
//
// Thread: any; the calls read whole files. Errors: Corrupt for damage, Io for anything else.
#pragma once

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

// Whether RocksDB's error is about what the disk holds, unlike a lack of rights, space or
// descriptors.
[[nodiscard]] bool is_damage(const Error& error);

[[nodiscard]] Status verify_table(const std::string& path);
// A WAL, with the secret of its directory, or a MANIFEST. It may be growing.
[[nodiscard]] Status verify_log_file(const std::string& path, const std::string& secret);
// Empty if the store names none.
[[nodiscard]] std::string manifest_of(const std::string& store);

}  // namespace quorate::storage
