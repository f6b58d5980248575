#include "storage/data_directory.h"

#include <cstdio>
#include <filesystem>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>

#include "proto/base/hash.h"
#include "proto/base/text_file.h"
#include "proto/base/unique_fd.h"
#include "storage/damage/checksums.h"
#include "storage/files/durable_file.h"
#include "storage/records.h"
#include "storage/wal_tail.h"

namespace quorate::storage {

Result<std::optional<std::string>> read_cluster_id(const std::string& data_dir) {
    constexpr std::size_t kFormatBytesMax = 4096;
    const std::string path = data_dir + "/FORMAT";
    std::error_code failure;
    if (std::filesystem::exists(path, failure)) {
        const Result<std::string> text = read_file_bytes(path, kFormatBytesMax);
        if (!text) {
            return Error{is_read_error(text.error()) ? ErrorCode::Io : ErrorCode::Corrupt,
                         text.error().message};
        }
        Result<std::string> id = decode_format(path, *text);
        if (!id) return id.error();
        return std::optional(std::move(*id));
    }
    if (const Error error{ErrorCode::Io, path + ": " + failure.message()}; is_read_error(error))
        return error;
    if (std::filesystem::exists(data_dir + "/log", failure) ||
        std::filesystem::exists(data_dir + "/state", failure)) {
        return Error{ErrorCode::Corrupt,
                     path +
                         " is missing although the directory contains data; restore a backup, "
                         "or start with an empty data directory"};
    }
    return std::optional<std::string>();
}

std::string newest_file(const std::string& directory, std::string_view extension) {
    std::string newest;
    std::error_code failure;
    for (std::filesystem::directory_iterator at(directory, failure), end; !failure && at != end;
         at.increment(failure)) {
        const std::string stem = at->path().stem().string();
        if (at->path().extension() != extension ||
            stem.find_first_not_of("0123456789") != std::string::npos) {
            continue;
        }
        const std::string path = at->path().string();
        if (std::pair(path.size(), path) > std::pair(newest.size(), newest)) newest = path;
    }
    return newest;
}

std::string read_wal_secret(const std::string& data_dir) {
    const Result<std::string> secret = read_file_bytes(data_dir + "/SECRET", kWalSecretBytes);
    if (!secret || secret->size() != kWalSecretBytes) return {};
    RecordReader in(*secret);
    const uint32_t checksum = crc32c(in.raw(kWalSecretBytes - sizeof(uint32_t)));
    return in.u32() == checksum ? *secret : std::string();
}

Error interrupted_restore(const std::string& data_dir) {
    return Error{ErrorCode::Corrupt,
                 data_dir +
                     " is incomplete because a restore or import was interrupted; run it again "
                     "(quorate --restore FILE or --import-mosquitto FILE), or start with an "
                     "empty data directory"};
}

Result<UniqueFd> lock_directory(const std::string& data_dir) {
    const std::string path = data_dir + "/LOCK";
    UniqueFd lock(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (!lock) return system_error(path);
    if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0)
        return Error{ErrorCode::Locked, data_dir + " is used by another process"};
    return lock;
}

Status begin_discard(const std::string& data_dir) {
    const std::string log = data_dir + "/log";
    if (std::rename(log.c_str(), (data_dir + "/UNUSED-LOG").c_str()) != 0) return system_error(log);
    return sync_directory(data_dir);
}

Status finish_discard(const std::string& data_dir) {
    const std::filesystem::path root(data_dir);
    std::error_code failure;
    if (!std::filesystem::exists(root / "UNUSED-LOG", failure)) return {};
    const Result<UniqueFd> lock = lock_directory(data_dir);
    if (!lock) return lock.error();
    const auto remove = [&](const char* name) -> Status {
        if (!failure) std::filesystem::remove_all(root / name, failure);
        if (!failure) return sync_directory(data_dir);
        return Error{ErrorCode::Io, (root / name).string() + ": " + failure.message()};
    };
    // With a log, a restore has filled the directory since.
    if (!std::filesystem::exists(root / "log", failure)) {
        for (const char* name :
             {"state", "node", "LEVEL", "peers", "DURABLE", "SECRET", "FORMAT"}) {
            if (Status removed = remove(name); !removed.ok()) return removed;
        }
    }
    return remove("UNUSED-LOG");
}

}  // namespace quorate::storage
