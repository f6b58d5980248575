#include "proto/pem/pem_mirror.h"

#include <chrono>
#include <cstring>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/text_file.h"
#include "proto/pem/pem_file.h"

namespace quorate::pem {
namespace {

constexpr std::chrono::seconds kRefreshEvery{1};

void wipe_text(std::string& text) {
    ::explicit_bzero(text.data(), text.size());
}

// -1 when the system refuses.
int memory_file(const std::string& text) {
    const int fd = ::memfd_create("pem", MFD_CLOEXEC);
    // libpq refuses a key whose mode lets others read it.
    if (fd < 0 || (::fchmod(fd, S_IRUSR | S_IWUSR) == 0 &&
                   ::write(fd, text.data(), text.size()) == std::ssize(text)))
        return fd;
    ::close(fd);
    return -1;
}

}  // namespace

Mirror::~Mirror() {
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
    }
    changed_.notify_one();
    if (thread_.joinable()) thread_.join();
    for (Copy& copy : copies_) {
        ::close(copy.fd);
        wipe_text(copy.text);
    }
}

Status Mirror::add(std::string& file) {
    if (file.empty()) return {};
    Result<std::string> text = read_text(file);
    if (!text) return text.error();
    Result<std::string> bytes = read_file_bytes(file, kFileBytesMax);
    if (!bytes) return bytes.error();
    const bool plain = *bytes == *text;
    const bool wide = bytes->find("-----BEGIN ") == std::string::npos;
    wipe_text(*bytes);
    const int fd = plain ? -1 : memory_file(*text);
    std::string path = "/proc/self/fd/" + std::to_string(fd);
    if (fd < 0 || ::access(path.c_str(), R_OK) != 0) {
        if (fd >= 0) ::close(fd);
        wipe_text(*text);
        if (plain || !wide) return {};  // OpenSSL itself copes with CR LF and a byte order mark
        return Error{ErrorCode::InvalidArgument,
                     "\"" + file + "\" cannot be decoded without /proc; save it as UTF-8"};
    }
    const std::lock_guard lock(mutex_);
    copies_.push_back({std::exchange(file, std::move(path)), std::move(*text), fd});
    try {
        if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
    } catch (const std::system_error& error) {
        return Error{ErrorCode::Unavailable, "cannot start a thread: " + error.code().message()};
    }
    return {};
}

void Mirror::run() {
    ::pthread_setname_np(::pthread_self(), "pem-mirror");
    std::unique_lock lock(mutex_);
    while (!changed_.wait_for(lock, kRefreshEvery, [this] { return stopped_; })) {
        for (Copy& copy : copies_) {
            Result<std::string> text = read_text(copy.file);
            if (!text) continue;
            if (const int fd = *text != copy.text ? memory_file(*text) : -1; fd >= 0) {
                // Atomic: a reader opens either the old copy or the new one.
                if (::dup3(fd, copy.fd, O_CLOEXEC) >= 0) copy.text.swap(*text);
                ::close(fd);
            }
            wipe_text(*text);
        }
    }
}

}  // namespace quorate::pem
