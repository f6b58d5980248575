#include "proto/pem/memory_file.h"

#include <array>
#include <utility>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

namespace quorate::pem {

bool MemoryFile::write(std::string_view text) {
    UniqueFd next(::memfd_create("pem", MFD_CLOEXEC));
    ++version_;
    const std::array<timespec, 2> times{{{version_, 0}, {version_, 0}}};
    // libpq refuses a key whose mode lets others read it.
    if (!next || ::fchmod(next.get(), S_IRUSR | S_IWUSR) != 0 || !write_all(next.get(), text) ||
        ::futimens(next.get(), times.data()) != 0)
        return false;
    if (fd_) return ::dup3(next.get(), fd_.get(), O_CLOEXEC) >= 0;
    fd_ = std::move(next);
    if (::access(path().c_str(), R_OK) != 0) fd_.reset();
    return static_cast<bool>(fd_);
}

std::string MemoryFile::path() const {
    return fd_ ? "/proc/self/fd/" + std::to_string(fd_.get()) : std::string();
}

}  // namespace quorate::pem
