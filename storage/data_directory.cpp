#include "storage/data_directory.h"

#include <filesystem>
#include <utility>

#include "proto/base/text_file.h"
#include "storage/records.h"

namespace quorate::storage {

Result<std::optional<std::string>> read_cluster_id(const std::string& data_dir) {
    constexpr std::size_t kFormatBytesMax = 4096;
    const std::string path = data_dir + "/FORMAT";
    std::error_code failure;
    if (std::filesystem::exists(path, failure)) {
        const Result<std::string> text = read_file_bytes(path, kFormatBytesMax);
        if (!text) return Error{ErrorCode::Corrupt, text.error().message};
        Result<std::string> id = decode_format(path, *text);
        if (!id) return id.error();
        return std::optional(std::move(*id));
    }
    if (std::filesystem::exists(data_dir + "/log", failure) ||
        std::filesystem::exists(data_dir + "/state", failure)) {
        return Error{ErrorCode::Corrupt,
                     path +
                         " is missing although the directory contains data; restore a backup, "
                         "or start with an empty data directory"};
    }
    return std::optional<std::string>();
}

Error interrupted_restore(const std::string& data_dir) {
    return Error{ErrorCode::Corrupt,
                 data_dir +
                     " is incomplete because a restore or import was interrupted; run it again "
                     "(quorate --restore FILE or --import-mosquitto FILE), or start with an "
                     "empty data directory"};
}

}  // namespace quorate::storage
