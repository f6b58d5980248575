#include "storage/files/reserve_file.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/disk_watch.h"

namespace quorate::storage {
namespace {

constexpr const char* kReserveName = "/RESERVE";
constexpr uint64_t kReserveBlock = 4096;

}  // namespace

ReserveFile::ReserveFile(std::string directory, const DiskPlan& plan)
    : directory_(std::move(directory)), plan_(plan) {
    file_.emplace(::open((directory_ + kReserveName).c_str(), O_RDWR | O_CLOEXEC));
    measure();
}

void ReserveFile::measure() {
    constexpr uint64_t kStatBlock = 512;
    struct stat status {};
    const bool known = *file_ && ::fstat(file_->get(), &status) == 0;
    held_.store(known ? static_cast<uint64_t>(status.st_blocks) * kStatBlock : 0,
                std::memory_order_relaxed);
}

uint64_t ReserveFile::free_bytes() const {
    const DiskUse use = disk_use(directory_);
    return use.bytes_total == 0 ? UINT64_MAX / 2 : use.bytes_total - use.bytes_used;
}

void ReserveFile::refill() {
    if (held() > plan_.reserve + plan_.margin) release(held() - plan_.reserve);
    if (held() >= plan_.reserve) return;
    const std::lock_guard lock(mutex_);
    const uint64_t free = free_bytes();
    if (!supported_ || free <= 3 * plan_.margin) return;
    if (!*file_) {
        file_.emplace(
            ::open((directory_ + kReserveName).c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    }
    grow(free - 3 * plan_.margin);
}

void ReserveFile::take_back(uint64_t bytes) {
    const std::lock_guard lock(mutex_);
    grow(std::min(bytes, free_bytes()) / kReserveBlock * kReserveBlock);
}

void ReserveFile::grow(uint64_t bytes) {
    if (!*file_ || !supported_ || bytes == 0 || held() >= plan_.reserve) return;
    const uint64_t wanted = std::min(plan_.reserve, held() + bytes);
    const bool done =
        ::fallocate(file_->get(), FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(wanted)) == 0;
    const int error = errno;
    measure();
    // ZFS reports success and allocates nothing.
    supported_ = done ? held() != 0 : error != EOPNOTSUPP;
}

bool ReserveFile::release(uint64_t bytes) {
    const std::lock_guard lock(mutex_);
    const uint64_t before = held();
    if (before == 0) return false;
    uint64_t size = before;
    // What is held includes the file's own metadata, so the first cut may miss the last block.
    for (uint64_t cut = std::max(bytes, kReserveBlock); size > 0 && held() >= before; cut *= 2) {
        size = (before - std::min(before, cut)) / kReserveBlock * kReserveBlock;
        // Only a truncation that shortens the file frees blocks on every file system.
        if (::ftruncate(file_->get(), static_cast<off_t>(before)) != 0 ||
            ::ftruncate(file_->get(), static_cast<off_t>(size)) != 0) {
            break;
        }
        measure();
    }
    return held() < before;
}

void ReserveFile::make_room(uint64_t bytes) {
    if (held() != 0 && free_bytes() < bytes + 2 * plan_.margin) release(bytes);
}

}  // namespace quorate::storage
