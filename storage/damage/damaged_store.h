// A closed store, opened for reading as if it had none of the tables that do not open.
//
// With such a table in level 0 no key can be scanned, whatever its range, and RocksDB 7.8 may
// crash: see open_level_zero. Older versions of the keys in its range show in its place.
//
// Thread: one; nothing on the disk is changed. Errors: Corrupt when the store does not open; Io.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "storage/damage/checked_footers.h"
#include "storage/damage/manifest.h"
#include "storage/rocks_open.h"

namespace quorate::storage {

struct DamagedStore {
    struct Request {
        std::string path;
        SharedFiles files;
        const rocksdb::Options& options;
        TableUse tables = TableUse::Bare;
        bool read_errors_are_damage = false;
    };
    // `manifest` stands in for that on the disk.
    [[nodiscard]] static Result<DamagedStore> open(const Request& request,
                                                   const Manifest& manifest);

    std::unique_ptr<rocksdb::Env> env;  // outlives `db`
    std::unique_ptr<rocksdb::DB> db;
    std::vector<TableFile> left_out;
    std::vector<std::string> damage;  // a sentence for each of them
};

}  // namespace quorate::storage
