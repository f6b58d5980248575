#include "storage/damage/store_copy.h"

#include <filesystem>

#include <unistd.h>

#include <rocksdb/env.h>

#include "storage/files/durable_file.h"
#include "storage/rocks_state.h"
#include "storage/wal_tail.h"

namespace quorate::storage {
namespace {

void append_varint(std::string& out, uint64_t value) {
    for (; value >= 0x80; value >>= 7U)
        out.push_back(static_cast<char>(value | 0x80U));
    out.push_back(static_cast<char>(value));
}

}  // namespace

Status copy_store(const std::string& from, const std::string& to) {
    std::error_code failure;
    std::filesystem::create_directories(to, failure);
    if (failure) return Error{ErrorCode::Io, to + ": " + failure.message()};
    if (::access(from.c_str(), F_OK) != 0) return {};
    for (std::filesystem::directory_iterator at(from, failure), end; !failure && at != end;
         at.increment(failure)) {
        const std::filesystem::path& path = at->path();
        const std::string name = path.filename().string();
        if (name.starts_with("LO")) continue;  // LOCK, and the text logs
        const bool closed = path.extension() == ".sst" || path.extension() == ".log";
        if (closed && ::link(path.c_str(), (to / path.filename()).c_str()) == 0) continue;
        std::string bytes;
        const rocksdb::Status read =
            rocksdb::ReadFileToString(rocksdb::Env::Default(), path, &bytes);
        if (!read.ok() && !is_damage(rocks_error("", read))) return rocks_error(path.c_str(), read);
        if (Status written = replace_file(to, name, bytes); !written) return written;
    }
    if (failure) return Error{ErrorCode::Io, from + ": " + failure.message()};
    return sync_directory(to);
}

// RocksDB has no call for this, and would have to read a table to compact it away.
Status remove_tables(const std::string& store, std::span<const TableFile> tables) {
    constexpr uint64_t kDeletedFile = 6;  // the tag of a VersionEdit: level and file number follow
    const std::filesystem::path path = manifest_of(store);
    std::string manifest;
    const rocksdb::Status read =
        rocksdb::ReadFileToString(rocksdb::Env::Default(), path, &manifest);
    if (!read.ok()) return rocks_error(path.c_str(), read);
    manifest.resize(inspect_wal(manifest, {}).whole_bytes);
    std::string edit;
    for (const TableFile& table : tables) {
        append_varint(edit, kDeletedFile);
        append_varint(edit, static_cast<uint64_t>(table.level));
        append_varint(edit, table.number);
    }
    append_write(manifest, edit);
    return replace_file(store, path.filename(), manifest);
}

}  // namespace quorate::storage
