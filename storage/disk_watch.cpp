#include "storage/disk_watch.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <linux/magic.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

namespace quorate::storage {
namespace {

// An entry is written to the WAL, to a table file of the log, and to the state.
constexpr uint64_t kEntryCopies = 3;
constexpr uint64_t kChecksPerMargin = 8;

int64_t as_signed(uint64_t bytes) {
    return static_cast<int64_t>(std::min<uint64_t>(bytes, INT64_MAX / 4));
}

int64_t bytes_below(const DiskUse& use, uint32_t percent) {
    const uint64_t mark =
        use.bytes_total / 100 * percent + (use.bytes_total % 100 * percent + 99) / 100;
    return as_signed(mark) - as_signed(use.bytes_used);
}

// Growth leaves the reserve whole, and something for compactions.
int64_t room_for_growth(const DiskPlan& plan) {
    return as_signed(plan.reserve + 2 * plan.margin);
}

}  // namespace

DiskUse disk_use(const std::string& path) {
    struct statvfs volume {};
    if (::statvfs(path.c_str(), &volume) != 0) return {};
    // Without the blocks reserved for root: this user never gets them.
    const uint64_t used = volume.f_blocks - volume.f_bfree;
    return DiskUse{(used + volume.f_bavail) * volume.f_frsize, used * volume.f_frsize};
}

Volume volume_of(const std::string& path) {
    std::error_code failure;
    std::filesystem::path nearest = std::filesystem::absolute(path, failure);
    while (!std::filesystem::exists(nearest, failure) && nearest.has_relative_path())
        nearest = nearest.parent_path();
    const uint64_t bytes = disk_use(nearest.string()).bytes_total;
    // On a small device, the journal, the inodes and root's blocks take up to a fifth.
    struct statfs kind {};
    const bool in_memory = ::statfs(nearest.c_str(), &kind) == 0 && kind.f_type == TMPFS_MAGIC;
    const uint64_t least = in_memory ? kVolumeBytesMin : kVolumeBytesMin / 5 * 4;
    return {bytes, bytes != 0 && bytes < least};
}

DiskReading judge_disk(const DiskUse& use, uint64_t claimed, const DiskMarks& marks,
                       const DiskPlan& plan, DiskState before) {
    DiskReading reading{.use = use};
    if (use.bytes_total == 0) return reading;
    const bool planned = plan.margin != 0;
    bool stop = (marks.stop_set || !planned) && bytes_below(use, marks.stop) <= 0;
    const bool by_percent = marks.full_set || !planned;
    if (by_percent) {
        reading.headroom = bytes_below(use, marks.full);
    } else if (marks.stop_set) {
        // Growth is refused well before that mark, however much is free beyond it.
        reading.headroom = std::max(bytes_below(use, marks.full),
                                    bytes_below(use, marks.stop) - as_signed(kAmpleFreeBytes));
    }
    if (planned) {
        const int64_t margin = as_signed(plan.margin);
        const int64_t available = bytes_below(use, 100) + as_signed(use.bytes_reserved);
        reading.room = available - as_signed(use.bytes_unflushed + kEntryCopies * claimed);
        int64_t left = reading.room - room_for_growth(plan);
        if (!by_percent) {
            const uint64_t kept = use.bytes_total / 100 * (100 - marks.full);
            left = std::min(left,
                            available - as_signed(plan.reserve + std::min(kept, kAmpleFreeBytes)));
        }
        if (before != DiskState::Ample) left -= margin;
        reading.headroom = std::min(reading.headroom, left);
        // A burst that was accepted has been paid for, and shall not shut clients out.
        const uint64_t unapplied = std::min(claimed, plan.reserve - 2 * plan.margin);
        const int64_t last = available - as_signed(use.bytes_unflushed + unapplied);
        stop = stop || last < (before == DiskState::Stop ? margin + margin / 2 : margin);
    }
    if (stop || reading.headroom <= 0) {
        reading.state = stop ? DiskState::Stop : DiskState::Full;
        reading.headroom = 0;
    }
    return reading;
}

DiskWatch::DiskWatch(Probe probe, DiskMarks marks, const DiskPlan& plan, Observer observer)
    : probe_(std::move(probe)), plan_(plan), observer_(std::move(observer)), marks_(marks) {}

void DiskWatch::set_marks(DiskMarks marks) {
    const std::lock_guard lock(mutex_);
    marks_ = marks;
}

void DiskWatch::set_starting(bool starting) {
    const std::lock_guard lock(mutex_);
    starting_ = starting;
}

DiskState DiskWatch::check() {
    const std::lock_guard lock(mutex_);
    written_.store(0, std::memory_order_relaxed);
    // In this order: an entry that is applied meanwhile counts twice, and not never.
    const uint64_t claimed = claimed_.load(std::memory_order_relaxed);
    const DiskState before = last_state();
    DiskReading reading = judge_disk(probe_(), claimed, marks_, plan_, before);
    if (starting_ && reading.state == DiskState::Stop && reading.room > as_signed(plan_.margin / 4))
        reading.state = DiskState::Full;
    room_.store(reading.room, std::memory_order_relaxed);
    headroom_.store(static_cast<uint64_t>(reading.headroom), std::memory_order_relaxed);
    state_.store(reading.state, std::memory_order_relaxed);
    if (reading.state != DiskState::Ample) was_full_.store(true, std::memory_order_relaxed);
    if (reading.state != before && observer_.changed) observer_.changed(before, reading);
    return reading.state;
}

DiskState DiskWatch::state(std::chrono::nanoseconds now) {
    int64_t due = next_probe_ns_.load(std::memory_order_relaxed);
    const int64_t next = (now + kPeriod).count();
    if (now.count() >= due &&
        next_probe_ns_.compare_exchange_strong(due, next, std::memory_order_relaxed)) {
        return check();
    }
    return last_state();
}

DiskState DiskWatch::state(std::chrono::nanoseconds now, uint64_t entry_bytes) {
    const DiskState present = state(now);
    if (plan_.margin == 0 || entry_bytes < plan_.margin / kChecksPerMargin) return present;
    const int64_t room =
        room_.load(std::memory_order_relaxed) - as_signed(kEntryCopies * entry_bytes);
    if (room < as_signed(plan_.margin)) return DiskState::Stop;
    return std::max(present, room < room_for_growth(plan_) ? DiskState::Full : DiskState::Ample);
}

void DiskWatch::claim(uint64_t before, uint64_t now) {
    // Unsigned differences wrap there and back.
    claimed_.fetch_add(now - before, std::memory_order_relaxed);
    if (now > before) wrote(now - before);
}

void DiskWatch::wrote(uint64_t bytes) {
    const uint64_t step = plan_.margin / kChecksPerMargin;
    if (step == 0) return;
    const uint64_t before = written_.fetch_add(bytes, std::memory_order_relaxed);
    if (before + bytes < step) return;
    next_probe_ns_.store(0, std::memory_order_relaxed);
    if (before < step && observer_.busy) observer_.busy();
}

}  // namespace quorate::storage
