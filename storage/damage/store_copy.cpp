#include "storage/damage/store_copy.h"

#include <filesystem>

#include <unistd.h>

#include "storage/damage/judge.h"
#include "storage/damage/manifest.h"
#include "storage/files/durable_file.h"

namespace quorate::storage {

Status copy_store(const std::string& from, const std::string& to, bool read_errors_are_damage) {
    std::error_code failure;
    std::filesystem::create_directories(to, failure);
    if (failure) return Error{ErrorCode::Io, to + ": " + failure.message()};
    const Result<std::vector<std::string>> names = files_in(from);
    if (!names) return names.error();
    for (const std::string& name : *names) {
        if (name.starts_with("LO")) continue;  // LOCK, and the text logs
        const std::filesystem::path path = std::filesystem::path(from) / name;
        const bool closed = name.ends_with(".sst") || name.ends_with(".log");
        if (closed && ::link(path.c_str(), (to / path.filename()).c_str()) == 0) continue;
        const Result<std::string> bytes = whole_file(path);
        if (!bytes && counts_as_damage(bytes.error(), read_errors_are_damage)) {
            // It may become readable again, and a salvage would need it.
            if (name.starts_with("MANIFEST-"))
                std::filesystem::create_hard_link(path, to / path.filename(), failure);
            continue;
        }
        if (!bytes) return bytes.error();
        if (Status written = replace_file(to, name, *bytes); !written) return written;
    }
    return sync_directory(to);
}

}  // namespace quorate::storage
