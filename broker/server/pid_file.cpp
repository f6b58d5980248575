#include "broker/server/pid_file.h"

#include <cerrno>
#include <system_error>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "broker/net/address.h"

namespace quorate::broker {

Status PidFile::write() {
    if (path_.empty()) return {};
    const auto failure = [this] {
        return Error{ErrorCode::Io, fmt::format("pid_file: cannot write \"{}\": {}", path_,
                                                std::generic_category().message(errno))};
    };
    constexpr mode_t kMode = 0644;
    // Root may write here, in a directory that belongs to another user.
    const UniqueFd file(::open(
        path_.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, kMode));
    struct stat status {};
    if (!file || ::fstat(file.get(), &status) != 0) return failure();
    written_ = S_ISREG(status.st_mode);
    if (written_) ::fchmod(file.get(), kMode);  // whatever the umask
    const std::string text = fmt::format("{}\n", ::getpid());
    if (::write(file.get(), text.data(), text.size()) != std::ssize(text)) return failure();
    return {};
}

void PidFile::remove() {
    if (std::exchange(written_, false)) ::unlink(path_.c_str());
}

}  // namespace quorate::broker
