// Remembers what a running engine has written to the files that all groups need, so that they can
// be checked exactly and written again: manifests, CURRENT, DURABLE, and what it is told to keep.
// It keeps only the size and the last bytes of the log's WAL, because the memtable has the rest.
//
// Thread: any. Owner: the engine. Errors: Corrupt when a file differs from what was written; Io.
// Bounded: a manifest ends at a few megabytes.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "storage/damage/checked_footers.h"
#include "storage/damage/checksums.h"

namespace quorate::storage {

class LiveFiles {
  public:
    enum class Depth : uint8_t {
        Glance,  // a few bytes: it was not deleted, cut or replaced
        Device,  // all of it
    };

    LiveFiles(SharedFiles files, std::string data_dir);

    // For the stores. This outlives its use.
    [[nodiscard]] SharedFiles file_system();

    // A file in the data directory that has this content now.
    void keep(const std::string& name, std::string content);
    // Writes it first.
    [[nodiscard]] Status replace(const std::string& name, std::string content);

    [[nodiscard]] std::vector<std::string> paths() const;
    [[nodiscard]] static bool is_wal(std::string_view path) { return path.ends_with(".log"); }
    // Both accept a path that is no longer in use.
    [[nodiscard]] Status check(const std::string& path, Depth depth);
    // Requires: not a WAL.
    [[nodiscard]] Status rewrite(const std::string& path);

  private:
    struct Written;
    class File;
    class System;
    // style-exempt(shared_ptr): RocksDB closes a file before or after it deletes it.
    using Shared = std::shared_ptr<Written>;

    [[nodiscard]] Shared find(const std::string& path) const;

    const SharedFiles files_;
    const std::string data_dir_;
    mutable std::mutex mutex_;  // guards the next one, and is held over a rewrite
    std::map<std::string, Shared> written_;
};

// Copies a deleted table back from a descriptor that this process still has of it.
[[nodiscard]] Status restore_open_table(const TableFile& table);

}  // namespace quorate::storage
