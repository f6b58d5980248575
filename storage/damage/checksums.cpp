#include "storage/damage/checksums.h"

#include <algorithm>
#include <cerrno>
#include <exception>
#include <system_error>

#include <rocksdb/db.h>
#include <rocksdb/sst_file_reader.h>

#include "storage/damage/judge.h"
#include "storage/rocks_state.h"
#include "storage/wal_tail.h"

namespace quorate::storage {
namespace {

// RocksDB keeps only the text of errno.
bool names_any(const Error& error, std::initializer_list<int> numbers) {
    return std::ranges::any_of(numbers, [&error](int number) {
        return error.message.find(std::generic_category().message(number)) != std::string::npos;
    });
}

Status verdict_on(const std::string& path, const rocksdb::Status& status) {
    if (status.ok()) return {};
    Error error = rocks_error(path.c_str(), status);
    // A damaged footer can also look like an unknown format.
    if (!status.IsIOError() || is_damage(error)) error.code = ErrorCode::Corrupt;
    return error;
}

}  // namespace

std::vector<TableFile> tables_of(rocksdb::DB& db) {
    std::vector<rocksdb::LiveFileMetaData> files;
    db.GetLiveFilesMetaData(&files);
    std::vector<TableFile> tables;
    tables.reserve(files.size());
    for (const rocksdb::LiveFileMetaData& file : files) {
        tables.push_back({file.directory + "/" + file.relative_filename, file.size,
                          file.file_number, file.level, file.smallestkey, file.largestkey + '\0'});
    }
    return tables;
}

// RocksDB reports some failed calls as corruption, so their errno counts first.
bool is_damage(const Error& error) {
    if (is_read_error(error) || names_any(error, {EACCES, EPERM, EMFILE, ENFILE, ENOMEM, ENOSPC}))
        return false;
    return error.code == ErrorCode::Corrupt || names_any(error, {EBADMSG, EUCLEAN, ENOENT});
}

bool is_read_error(const Error& error) {
    return names_any(error, {EIO, ETIMEDOUT, ENXIO, ENODEV, ESTALE, EREMOTEIO, ENOLINK, ENODATA,
                             ENOTCONN, EHOSTDOWN, EAGAIN, EBUSY});
}

Status verify_table(const std::string& path) {
    try {
        rocksdb::SstFileReader reader{rocksdb::Options()};
        const rocksdb::Status opened = reader.Open(path);
        return verdict_on(path, opened.ok() ? reader.VerifyChecksum() : opened);
    } catch (const std::exception& failure) {  // no checksum covers the sizes in the footer
        return Error{ErrorCode::Corrupt, path + ": " + failure.what()};
    }
}

Status verify_log_file(const std::string& path, const std::string& secret) {
    // A read beside the writer can see a later write without an earlier one, but not twice.
    for (uint64_t before = UINT64_MAX, reads = 0; reads < 3; ++reads) {
        std::string bytes;
        const rocksdb::Status read =
            rocksdb::ReadFileToString(rocksdb::Env::Default(), path, &bytes);
        if (!read.ok()) return verdict_on(path, read);
        const WalTail tail = inspect_wal(bytes, secret);
        if (tail.end != WalEnd::Damaged) break;
        if (tail.whole_bytes == before)
            return Error{ErrorCode::Corrupt,
                         path + " is damaged at byte " + std::to_string(before)};
        before = tail.whole_bytes;
    }
    return {};
}

std::string manifest_of(const std::string& store) {
    std::string name;
    if (!rocksdb::ReadFileToString(rocksdb::Env::Default(), store + "/CURRENT", &name).ok())
        return {};
    return store + "/" + name.substr(0, name.find('\n'));
}

}  // namespace quorate::storage
