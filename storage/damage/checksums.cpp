#include "storage/damage/checksums.h"

#include <algorithm>
#include <cerrno>
#include <system_error>

#include <rocksdb/db.h>

namespace quorate::storage {
namespace {

// RocksDB keeps only the text of errno.
bool names_any(const Error& error, std::initializer_list<int> numbers) {
    return std::ranges::any_of(numbers, [&error](int number) {
        return error.message.find(std::generic_category().message(number)) != std::string::npos;
    });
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

}  // namespace quorate::storage
