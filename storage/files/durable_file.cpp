#include "storage/files/durable_file.h"

#include <cerrno>
#include <cstdio>
#include <cstring>

#include <fcntl.h>
#include <unistd.h>

namespace quorate::storage {

Error system_error(const std::string& path) {
    return Error{ErrorCode::Io, path + ": " + std::strerror(errno)};
}

Status sync_directory(const std::string& path) {
    const UniqueFd folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!folder || ::fsync(folder.get()) != 0) return system_error(path);
    return {};
}

Status replace_file(const std::string& directory, const std::string& name,
                    std::string_view content) {
    const std::string path = directory + "/" + name;
    const std::string temporary = path + ".new";
    {
        const UniqueFd file(
            ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
        if (!file || !write_all(file.get(), content) || ::fsync(file.get()) != 0) {
            return system_error(temporary);
        }
    }
    if (::rename(temporary.c_str(), path.c_str()) != 0) return system_error(path);
    return sync_directory(directory);
}

}  // namespace quorate::storage
