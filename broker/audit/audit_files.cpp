#include "broker/audit/audit_files.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

namespace quorate::broker {
namespace {

// Some lines of the greatest length.
constexpr uint64_t kTailBytes = 1U << 20;
constexpr std::size_t kDigits = 12;

std::string folder_of(const std::string& file) {
    const std::size_t slash = file.rfind('/');
    return slash == std::string::npos ? "." : file.substr(0, slash + 1);
}

// The full files beside this one, the oldest first.
std::vector<std::string> older_files(const std::string& file) {
    const std::string folder = folder_of(file);
    const std::string prefix = std::filesystem::path(file).filename().string() + ".";
    std::vector<std::string> out;
    std::error_code failure;
    for (std::filesystem::directory_iterator at(folder, failure), end; !failure && at != end;
         at.increment(failure)) {
        const std::string name = at->path().filename().string();
        if (!name.starts_with(prefix) || name.size() != prefix.size() + kDigits) continue;
        const bool numbered = std::ranges::all_of(std::string_view(name).substr(prefix.size()),
                                                  [](char c) { return c >= '0' && c <= '9'; });
        if (numbered) out.push_back(at->path().string());
    }
    std::ranges::sort(out);
    return out;
}

// The last bytes of an open file; shorter when it cannot be read.
std::string last_bytes(int descriptor, uint64_t size) {
    std::string bytes(std::min(size, kTailBytes), '\0');
    std::size_t got = 0;
    while (got < bytes.size()) {
        const auto at = static_cast<off_t>(size - bytes.size() + got);
        const ssize_t read = ::pread(descriptor, bytes.data() + got, bytes.size() - got, at);
        if (read < 0 && errno == EINTR) continue;
        if (read <= 0) break;
        got += static_cast<std::size_t>(read);
    }
    bytes.resize(got);
    return bytes;
}

Error no_log(const std::string& file) {
    return {ErrorCode::InvalidArgument,
            fmt::format(
                "\"{}\" does not end with an audit record; move the file away to start a new log",
                file)};
}

// A name that was made or changed is there after a power loss, too.
void sync_folder(const std::string& file) {
    const int folder = ::open(folder_of(file).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0) return;
    ::fsync(folder);
    ::close(folder);
}

}  // namespace

AuditFiles::~AuditFiles() {
    if (descriptor_ >= 0) ::close(descriptor_);
}

Result<std::unique_ptr<AuditFiles>> AuditFiles::open(Options options) {
    auto made = std::make_unique<AuditFiles>(Passkey{}, std::move(options));
    if (const Status status = made->continue_file(); !status.ok()) return status.error();
    return made;
}

Status AuditFiles::check(const std::string& file) {
    const auto unusable = [](const std::string& name, int why) {
        return Error{ErrorCode::Io,
                     fmt::format("cannot open \"{}\": {}", name, std::strerror(why))};
    };
    struct stat status {};
    if (::stat(file.c_str(), &status) == 0) {
        if (S_ISDIR(status.st_mode)) return unusable(file, EISDIR);
        if (::access(file.c_str(), R_OK | W_OK) != 0) return unusable(file, errno);
    }
    const std::vector<std::string> last =
        status.st_size > 0 ? std::vector{file} : older_files(file);
    if (last.empty()) return {};
    const int descriptor = ::open(last.back().c_str(), O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) return unusable(last.back(), errno);
    const auto size = static_cast<uint64_t>(std::max<off_t>(::lseek(descriptor, 0, SEEK_END), 0));
    const bool continues = audit_tail(last_bytes(descriptor, size)).has_value();
    ::close(descriptor);
    return continues ? Status() : no_log(last.back());
}

Status AuditFiles::continue_file() {
    const std::string& file = options_.file;
    const auto unusable = [&file](int why) {
        return Error{ErrorCode::Io,
                     fmt::format("cannot open and lock \"{}\": {}", file, std::strerror(why))};
    };
    descriptor_ = ::open(file.c_str(), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (descriptor_ < 0) return unusable(errno);
    if (::flock(descriptor_, LOCK_EX | LOCK_NB) != 0) return unusable(errno);
    struct stat status {};
    if (::fstat(descriptor_, &status) != 0) return unusable(errno);
    size_ = static_cast<uint64_t>(status.st_size);
    if (size_ > 0) {
        const auto tail = audit_tail(last_bytes(descriptor_, size_));
        if (!tail) return no_log(file);
        tail_ = *tail;
        return {};
    }
    sync_folder(file);
    const std::vector<std::string> older = older_files(file);
    if (older.empty()) return {};
    const int last = ::open(older.back().c_str(), O_RDONLY | O_CLOEXEC);
    if (last < 0) return unusable(errno);
    const off_t size = ::lseek(last, 0, SEEK_END);
    const auto tail = audit_tail(last_bytes(last, static_cast<uint64_t>(std::max<off_t>(size, 0))));
    ::close(last);
    if (!tail) return no_log(older.back());
    tail_ = *tail;
    tail_.open = false;
    return {};
}

bool AuditFiles::fail(const char* what) {
    failure_ = fmt::format("{}: {}", what, std::strerror(errno));
    return false;
}

std::size_t AuditFiles::write(std::string_view bytes) {
    std::size_t done = 0;
    while (done < bytes.size()) {
        const ssize_t wrote = ::write(descriptor_, bytes.data() + done, bytes.size() - done);
        if (wrote < 0 && errno == EINTR) continue;
        if (wrote <= 0) {
            static_cast<void>(fail("write"));
            break;
        }
        done += static_cast<std::size_t>(wrote);
        size_ += static_cast<uint64_t>(wrote);
    }
    return done;
}

bool AuditFiles::sync() {
    return ::fdatasync(descriptor_) == 0 || fail("sync");
}

bool AuditFiles::rotate(uint64_t last) {
    const std::string& file = options_.file;
    const std::string name = fmt::format("{}.{:0{}}", file, last, kDigits);
    if (std::rename(file.c_str(), name.c_str()) != 0) return fail("rename");
    const int fresh = ::open(file.c_str(), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fresh < 0) {
        static_cast<void>(fail("open"));
        std::rename(name.c_str(), file.c_str());
        return false;
    }
    ::flock(fresh, LOCK_EX | LOCK_NB);
    ::close(std::exchange(descriptor_, fresh));
    size_ = 0;
    std::vector<std::string> older = older_files(file);
    for (std::size_t i = 0; options_.older_max != 0 && i + options_.older_max < older.size(); ++i)
        ::unlink(older[i].c_str());
    sync_folder(file);
    return true;
}

}  // namespace quorate::broker
