#include "storage/damage/judge.h"

#include <filesystem>

#include <fcntl.h>
#include <sys/stat.h>

#include <fmt/format.h>
#include <rocksdb/file_system.h>
#include <rocksdb/sst_file_reader.h>

#include "storage/damage/checked_footers.h"
#include "storage/files/durable_file.h"
#include "storage/keys.h"
#include "storage/rocks_state.h"

namespace quorate::storage {
namespace {

Status verdict_on(const std::string& path, const rocksdb::Status& status) {
    if (status.ok()) return {};
    Error error = rocks_error(path.c_str(), status);
    // A damaged footer can also look like an unknown format.
    if (!status.IsIOError() && !status.IsCorruption()) error.code = ErrorCode::Corrupt;
    return error;
}

template <typename Read>
Status read_table(const TableFile& table, TableUse use, Read read) {
    struct stat file {};
    if (::stat(table.path.c_str(), &file) != 0) {
        if (errno == ENOENT) return Error{ErrorCode::Corrupt, table.path + " is missing"};
        return verdict_on(table.path, rocksdb::Status::IOError(system_error("stat").message));
    }
    if (static_cast<uint64_t>(file.st_size) != table.bytes) {
        return Error{ErrorCode::Corrupt, fmt::format("{} has {} bytes instead of {}", table.path,
                                                     file.st_size, table.bytes)};
    }
    const auto env = rocksdb::NewCompositeEnv(with_checked_footers(rocksdb::FileSystem::Default()));
    rocksdb::Options options;
    options.env = env.get();
    read_tables_as(options, use);
    rocksdb::SstFileReader reader(options);
    const rocksdb::Status opened = reader.Open(table.path);
    return verdict_on(table.path, opened.ok() ? read(reader) : opened);
}

bool can_read(rocksdb::SstFileReader& reader, const std::string& prefix) {
    const std::string to = prefix_end(prefix);
    const rocksdb::Slice end(to);
    rocksdb::ReadOptions options;
    options.iterate_upper_bound = &end;
    const std::unique_ptr<rocksdb::Iterator> at(reader.NewIterator(options));
    at->Seek(prefix);
    while (at->Valid())
        at->Next();
    return at->status().ok();
}

}  // namespace

Result<std::string> whole_file(const std::string& path) {
    std::string bytes;
    const rocksdb::Status read = rocksdb::ReadFileToString(rocksdb::Env::Default(), path, &bytes);
    if (!read.ok()) return rocks_error(path.c_str(), read);
    return bytes;
}

void drop_cached_pages(const std::string& path) {
    const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (file) ::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
}

bool is_of_log(const TableFile& table) {
    const std::filesystem::path store = std::filesystem::path(table.path).parent_path();
    return store.filename() == "log";
}

// Every key is longer than its prefix, at which a deletion of the keys before it may end.
bool may_hold(const TableFile& table, const std::string& prefix) {
    return table.from < prefix_end(prefix) && prefix + '\0' < table.to;
}

bool is_named_in(const TableFile& table, std::string_view message) {
    return message.find(table.path) != std::string_view::npos ||
           message.find(fmt::format("on table file {}.", table.number)) != std::string_view::npos;
}

// Only opening it with the store's filter policy reads the partitions of its filter.
Status verify_table(const TableFile& table) {
    drop_cached_pages(table.path);
    return read_table(table, is_of_log(table) ? TableUse::Log : TableUse::State,
                      [](rocksdb::SstFileReader& reader) { return reader.VerifyChecksum(); });
}

Status try_to_open(const TableFile& table, TableUse use) {
    return read_table(table, use, [](rocksdb::SstFileReader&) { return rocksdb::Status::OK(); });
}

std::set<GroupId> groups_lost_with(const TableFile& table, const Prefixes& prefixes) {
    std::set<GroupId> lost;
    for (const auto& [group, prefix] : prefixes) {
        if (may_hold(table, prefix)) lost.insert(group);
    }
    read_table(table, TableUse::Bare, [&](rocksdb::SstFileReader& reader) {
        std::erase_if(lost, [&](GroupId group) { return can_read(reader, prefixes.at(group)); });
        return rocksdb::Status::OK();
    }).ignore_because("a table that does not open costs all groups in its range");
    return lost;
}

}  // namespace quorate::storage
